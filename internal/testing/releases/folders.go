package releases

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// ClockAt returns a clock that runs on from a time. A node needs one to open a release's data, so that the date of the test does not matter.
func ClockAt(now time.Time) scheduler.Exec { return shifted{scheduler.System, time.Until(now)} }

// shifted is a clock that is ahead, or behind.
type shifted struct {
	scheduler.Exec
	by time.Duration
}

func (s shifted) Now() time.Time { return s.Exec.Now().Add(s.by) }

// Pack writes the content of dir to a compressed archive.
func Pack(t *testing.T, dir, file string) {
	out, err := os.Create(file)
	must(t, err)
	compressed, err := gzip.NewWriterLevel(out, gzip.BestCompression)
	must(t, err)
	archive := tar.NewWriter(compressed)
	must(t, errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), compressed.Close(), out.Close()))
}

// Unpack returns a temporary folder with the content of an archive.
func Unpack(t *testing.T, file string) string {
	in, err := os.Open(file)
	must(t, err)
	defer in.Close()
	plain, err := gzip.NewReader(in)
	must(t, err)
	root, err := os.OpenRoot(t.TempDir())
	must(t, err)
	defer root.Close()
	for archive := tar.NewReader(plain); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return root.Name()
		}
		must(t, err)
		if h.Typeflag == tar.TypeDir {
			must(t, root.MkdirAll(filepath.Clean(h.Name), 0o700))
			continue
		}
		out, err := root.OpenFile(h.Name, os.O_CREATE|os.O_WRONLY, 0o600)
		must(t, err)
		_, err = io.Copy(out, archive)
		must(t, errors.Join(err, out.Close()))
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
