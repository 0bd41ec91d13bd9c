package series

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// Dir is a directory as a view.BackupStore. The first write creates it. Only one caller may write a name at a time.
type Dir string

const unfinished = ".tmp"

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

func (d Dir) String() string { return string(d) }

func (d Dir) Write(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := cmp.Or(ctx.Err(), os.MkdirAll(string(d), 0o700)); err != nil {
		return fmt.Errorf("write %s: %v", d.path(name), err) // it must not pass for fs.ErrExist
	}
	if err := d.Remove(ctx, name+unfinished); err != nil {
		return fmt.Errorf("write %s: %v", d.path(name), err)
	}
	return backup.WriteNewFile(d.path(name+unfinished), func(w io.Writer) (string, error) {
		return d.path(name), write(w)
	})
}

func (d Dir) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return vfs.OpenFile(d.path(name), os.O_RDONLY)
}

func (d Dir) List(context.Context) (map[string]int64, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	sizes := make(map[string]int64)
	for _, e := range entries {
		info, err := os.Stat(d.path(e.Name()))
		switch {
		case errors.Is(err, fs.ErrNotExist): // it has just been removed
		case err != nil:
			return nil, err
		case info.Mode().IsRegular():
			sizes[e.Name()] = info.Size()
		}
	}
	return sizes, nil
}

func (d Dir) Remove(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d Dir) Clean(ctx context.Context, abandoned func(name string) bool) error {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), unfinished); ok && abandoned(name) {
			err = cmp.Or(err, d.Remove(ctx, e.Name()))
		}
	}
	return err
}
