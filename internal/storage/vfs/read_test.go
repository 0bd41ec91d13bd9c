package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestReadAtIsLikeThatOfTheFile(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("0123456789"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ off, size int }{{0, 10}, {3, 4}, {8, 5}, {20, 1}, {-1, 1}, {2, 0}} {
		got, want := make([]byte, c.size), make([]byte, c.size)
		n, err := (osFile{f}).ReadAt(got, int64(c.off))
		wantN, wantErr := f.ReadAt(want, int64(c.off))
		sameError := (err == nil) == (wantErr == nil) && (err == io.EOF) == (wantErr == io.EOF)
		if n != wantN || !sameError || !bytes.Equal(got, want) {
			t.Errorf("%+v: got %q, %d, %v, want %q, %d, %v", c, got, n, err, want, wantN, wantErr)
		}
	}
	f.Close()
	if _, err := (osFile{f}).ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a read after Close returns %v", err)
	}
}
