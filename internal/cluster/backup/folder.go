package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// A folder has the files of a Schedule, and perhaps those of other nodes.
type folder interface {
	// prepare is called before a file is written, and never while one is.
	prepare(ctx context.Context) error
	// write makes a file of the kind that fill returns.
	write(ctx context.Context, stem string, fill func(io.Writer) (kind string, err error)) error
	// list returns the files of all nodes.
	list(ctx context.Context) ([]file, error)
	open(ctx context.Context, f file) (io.ReadCloser, error)
	// remove removes a file, if it exists.
	remove(ctx context.Context, f file) error
	path(f file) string
}

type localFolder struct{ dir, node string }

// escapedColon stands for a colon in file names on Windows, where a colon would name a hidden stream of another file. It is the only
// character of a node's name that Windows forbids and that a stem does not escape.
const escapedColon = "%3A"

func (l localFolder) path(f file) string {
	name := f.stem + f.kind
	if runtime.GOOS == "windows" {
		name = strings.ReplaceAll(name, ":", escapedColon)
	}
	return filepath.Join(l.dir, name)
}

func (l localFolder) prepare(context.Context) error { return os.MkdirAll(l.dir, 0o700) }

func (l localFolder) write(_ context.Context, stem string, fill func(io.Writer) (string, error)) error {
	return WriteFile(l.path(file{stem: stem, kind: unfinished}), func(w io.Writer) (string, error) {
		kind, err := fill(w)
		return l.path(file{stem: stem, kind: kind}), err
	})
}

func (l localFolder) list(context.Context) (files []file, err error) {
	entries, err := os.ReadDir(l.dir)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil { // another node has just removed it
			continue
		}
		name := e.Name()
		if runtime.GOOS == "windows" {
			name = strings.ReplaceAll(name, escapedColon, ":")
		}
		var found file
		for _, kind := range []string{incomplete, complete, unfinished} {
			stem, has := strings.CutSuffix(name, kind)
			// The name of this node may end like a kind.
			if f, ok := parseStem(stem, kind, info.Size()); has && ok && (found.stem == "" || f.node == l.node) {
				found = f
			}
		}
		if found.stem != "" {
			files = append(files, found)
		}
	}
	return files, err
}

func (l localFolder) open(_ context.Context, f file) (io.ReadCloser, error) {
	return vfs.OpenFile(l.path(f), os.O_RDONLY)
}

func (l localFolder) remove(_ context.Context, f file) error {
	if err := os.Remove(l.path(f)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// storeFolder cannot rename, and needs the name of an object before its kind is known. So each backup has the name of a complete one.
// An incomplete one has a marker beside it, which is written first and removed last. A marker alone is an unfinished file.
type storeFolder struct {
	store view.BackupStore
	log   *slog.Logger
	node  string
}

const marker = ".backup.incomplete"

func (s storeFolder) path(f file) string { return s.store.String() + f.stem + complete }

func (s storeFolder) prepare(ctx context.Context) error {
	own := func(name string) bool {
		stem, ok := strings.CutSuffix(name, marker)
		if !ok {
			stem, ok = strings.CutSuffix(name, complete)
		}
		f, regular := parseStem(stem, complete, 0)
		return ok && regular && f.node == s.node
	}
	if err := s.store.Clean(ctx, own); err != nil && ctx.Err() == nil { // a backup matters more
		s.log.Warn("interrupted uploads of backups may still use space", "error", err)
	}
	return nil
}

func (s storeFolder) write(ctx context.Context, stem string, fill func(io.Writer) (string, error)) error {
	return s.store.Write(ctx, stem+complete, func(w io.Writer) error {
		if kind, err := fill(w); err != nil || kind == complete {
			return err
		}
		return s.store.Write(ctx, stem+marker, func(w io.Writer) error {
			_, err := io.WriteString(w, "The backup of this name lacks groups or is unconfirmed. fleetctl backup inspect says more.\n")
			return err
		})
	})
}

func (s storeFolder) list(ctx context.Context) (files []file, err error) {
	objects, err := s.store.List(ctx)
	has := func(name string) bool { _, ok := objects[name]; return ok }
	add := func(stem, kind string, size int64) {
		if f, ok := parseStem(stem, kind, size); ok {
			files = append(files, f)
		}
	}
	for name, size := range objects {
		if stem, ok := strings.CutSuffix(name, marker); ok && !has(stem+complete) {
			add(stem, unfinished, size)
		} else if stem, ok := strings.CutSuffix(name, complete); ok && has(stem+marker) {
			add(stem, incomplete, size)
		} else if ok {
			add(stem, complete, size)
		}
	}
	return files, err
}

func (s storeFolder) open(ctx context.Context, f file) (io.ReadCloser, error) {
	return s.store.Open(ctx, f.stem+complete)
}

func (s storeFolder) remove(ctx context.Context, f file) error {
	if f.kind != unfinished {
		if err := s.store.Remove(ctx, f.stem+complete); err != nil || f.kind == complete {
			return err
		}
	}
	return s.store.Remove(ctx, f.stem+marker)
}
