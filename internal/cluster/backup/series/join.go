package series

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// A reader fetches the first prefetchBytes of the next prefetchFiles in the background. Most increments are smaller,
// and one request after another would take a round trip for each.
const (
	prefetchFiles = 8
	prefetchBytes = 1 << 20
)

// Join reads files one after the other, each through decrypt unless that is nil. It opens a file shortly before it is
// needed. An error is returned when the reading gets to its file.
func Join(
	names []string, open func(name string) (io.ReadCloser, error), decrypt func(io.Reader) io.Reader,
) io.ReadCloser {
	return &joined{names: names, open: open, decrypt: decrypt}
}

type joined struct {
	open    func(name string) (io.ReadCloser, error)
	decrypt func(io.Reader) io.Reader

	mu      sync.Mutex // an HTTP client may close a request's body while it reads it
	names   []string   // that are not opened yet
	ahead   []chan fetched
	present fetched
	err     error
}

type fetched struct {
	io.Reader
	file io.Closer // nil if all of it is in memory
	err  error
}

func (f fetched) close() {
	if f.file != nil {
		f.file.Close()
	}
}

func (j *joined) fetch(name string) fetched {
	file, err := j.open(name)
	if err != nil {
		return fetched{err: err}
	}
	first, err := io.ReadAll(io.LimitReader(file, prefetchBytes))
	if err == nil {
		err = checkStart(name, first)
	}
	if err != nil || len(first) < prefetchBytes {
		file.Close()
		return fetched{Reader: bytes.NewReader(first), err: err}
	}
	return fetched{Reader: io.MultiReader(bytes.NewReader(first), file), file: file}
}

// checkStart fails if a file of a series is not the backup that its name promises. A reader of the joined files would
// take the next one in place of an empty file, and so restore an older point.
func checkStart(name string, content []byte) error {
	f, inSeries := Parse(filepath.Base(name))
	if line, _, _ := bytes.Cut(content, []byte("\n")); inSeries && !bytes.HasSuffix(line, []byte(f.ID)) {
		return fmt.Errorf("%s: %w: it does not begin like backup %s", name, backup.ErrDamaged, f.ID)
	}
	return nil
}

func (j *joined) Read(p []byte) (n int, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for n == 0 && len(p) > 0 && j.err == nil {
		if j.present.Reader == nil {
			j.err = j.next()
		} else if n, j.err = j.present.Read(p); j.err == io.EOF {
			j.present.close()
			j.present, j.err = fetched{}, nil
		}
	}
	return n, j.err
}

func (j *joined) next() error {
	for ; len(j.names) > 0 && len(j.ahead) < prefetchFiles; j.names = j.names[1:] {
		name, done := j.names[0], make(chan fetched, 1)
		j.ahead = append(j.ahead, done)
		go func() { done <- j.fetch(name) }()
	}
	if len(j.ahead) == 0 {
		return io.EOF
	}
	j.present, j.ahead = <-j.ahead[0], j.ahead[1:]
	if j.present.err == nil && j.decrypt != nil {
		j.present.Reader = j.decrypt(j.present.Reader)
	}
	return j.present.err
}

// Close waits for the files that are being fetched.
func (j *joined) Close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.present.close()
	for _, done := range j.ahead {
		(<-done).close()
	}
	j.present, j.ahead, j.err = fetched{}, nil, fs.ErrClosed
	return nil
}
