package series

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
)

type countedFile struct {
	io.Reader
	open *atomic.Int32
}

func (f countedFile) Close() error {
	f.open.Add(-1)
	return nil
}

func TestJoinOpensFilesShortlyBeforeTheyAreRead(t *testing.T) {
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprint(i, " "))
	}
	large := strings.Repeat("x", prefetchBytes+1)
	var opened, open atomic.Int32
	join := func() io.ReadCloser {
		return Join(append(names, "missing", "later"), func(name string) (io.ReadCloser, error) {
			opened.Add(1)
			if name == "missing" {
				return nil, fs.ErrNotExist
			}
			open.Add(1)
			if name == "3 " {
				name += large
			}
			return countedFile{strings.NewReader(name), &open}, nil
		}, nil)
	}
	r := join()
	r.Read(make([]byte, 1))
	r.Close()
	if opened.Load() != prefetchFiles || open.Load() != 0 {
		t.Errorf("one byte has opened %d files, and left %d open", opened.Load(), open.Load())
	}
	r = join()
	got, err := io.ReadAll(r)
	want := strings.Replace(strings.Join(names, ""), "3 ", "3 "+large, 1)
	r.Close()
	if string(got) != want || !errors.Is(err, fs.ErrNotExist) || open.Load() != 0 {
		t.Errorf("%d bytes and %v, want %d; %d files are open", len(got), err, len(want), open.Load())
	}
}
