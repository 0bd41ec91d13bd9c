package backup

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// A folder has the files of a Schedule. Their names are a stem and a kind: complete, incomplete or unfinished.
type folder interface {
	// prepare is called before a file is written. own reports whether a name is of this node.
	prepare(ctx context.Context, own func(name string) bool) error
	// write makes a file of the kind that fill returns.
	write(ctx context.Context, stem string, fill func(io.Writer) (kind string, err error)) error
	// list returns the sizes of all files.
	list(ctx context.Context) (map[string]int64, error)
	open(ctx context.Context, name string) (io.ReadCloser, error)
	remove(ctx context.Context, name string) error
	path(name string) string
}

type localFolder string

func (f localFolder) path(name string) string { return filepath.Join(string(f), name) }

func (f localFolder) prepare(context.Context, func(string) bool) error {
	return os.MkdirAll(string(f), 0o700)
}

func (f localFolder) write(_ context.Context, stem string, fill func(io.Writer) (string, error)) error {
	return WriteFile(f.path(stem+unfinished), func(w io.Writer) (string, error) {
		kind, err := fill(w)
		return f.path(stem + kind), err
	})
}

func (f localFolder) list(context.Context) (map[string]int64, error) {
	entries, err := os.ReadDir(string(f))
	sizes := make(map[string]int64)
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // else another node has just removed it
			sizes[e.Name()] = info.Size()
		}
	}
	return sizes, err
}

func (f localFolder) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(f.path(name))
}

func (f localFolder) remove(_ context.Context, name string) error { return os.Remove(f.path(name)) }

// storeFolder cannot rename, and needs the name of an object before its kind is known. So each backup has the name of a complete one.
// An incomplete one has a marker beside it, which is written first and removed last. A marker alone is an unfinished file.
type storeFolder struct {
	store view.BackupStore
	log   *slog.Logger
	node  string // the end of this node's stems
}

const marker = ".backup.incomplete"

// stem returns the stem of one of this node's names.
func (f storeFolder) stem(name string) string { return name[:len(fileTime)+len(f.node)] }

func (f storeFolder) path(name string) string { return f.store.String() + f.stem(name) + complete }

func (f storeFolder) prepare(ctx context.Context, own func(string) bool) error {
	if err := f.store.Clean(ctx, own); err != nil && ctx.Err() == nil { // a backup matters more
		f.log.Warn("interrupted uploads of backups may still use space", "error", err)
	}
	return nil
}

func (f storeFolder) write(ctx context.Context, stem string, fill func(io.Writer) (string, error)) error {
	return f.store.Write(ctx, stem+complete, func(w io.Writer) error {
		if kind, err := fill(w); err != nil || kind == complete {
			return err
		}
		return f.store.Write(ctx, stem+marker, func(w io.Writer) error {
			_, err := io.WriteString(w, "The backup of this name lacks groups. fleetctl backup inspect lists them.\n")
			return err
		})
	})
}

func (f storeFolder) list(ctx context.Context) (map[string]int64, error) {
	objects, err := f.store.List(ctx)
	sizes := make(map[string]int64)
	has := func(name string) bool { _, ok := objects[name]; return ok }
	for name, size := range objects {
		if stem, ok := strings.CutSuffix(name, marker); ok && !has(stem+complete) {
			sizes[stem+unfinished] = 0
		} else if stem, ok := strings.CutSuffix(name, complete); ok && has(stem+marker) {
			sizes[stem+incomplete] = size
		} else if strings.HasSuffix(name, f.node+complete) {
			sizes[name] = size
		}
	}
	return sizes, err
}

func (f storeFolder) open(ctx context.Context, name string) (io.ReadCloser, error) {
	return f.store.Open(ctx, f.stem(name)+complete)
}

func (f storeFolder) remove(ctx context.Context, name string) error {
	stem := f.stem(name)
	if name != stem+unfinished {
		if err := f.store.Remove(ctx, stem+complete); err != nil || name == stem+complete {
			return err
		}
	}
	return f.store.Remove(ctx, stem+marker)
}
