package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// Storage has files by path.
type Storage interface {
	Open(path string) (io.ReadCloser, error)
	// Beside returns the paths of all files in the folder of a file.
	Beside(path string) ([]string, error)
}

// Files finds the files of a backup, the newest first. Those that it is based on are among the given ones, or in their folders.
// The order of the given files does not matter. The error is ErrNoBase if one is missing, and says which.
func Files(in Storage, given ...string) ([]string, error) {
	heads := make(map[string]Head) // by path
	based := make(map[string]bool) // IDs that others are based on
	for _, path := range given {
		h, err := ReadHead(in, path)
		if err != nil {
			return nil, err
		}
		heads[path] = h
		if h.Base != nil {
			based[h.Base.ID] = true
		}
	}
	var chain []string
	for _, path := range given {
		if !based[heads[path].ID] && !slices.Contains(chain, path) {
			chain = append(chain, path)
		}
	}
	if len(chain) != 1 {
		return nil, fmt.Errorf("%d of the files are the newest of a backup, and not one: give one backup, and those that it is based on", len(chain))
	}
	others := &finder{in: in, heads: heads, paths: make(map[string]string), unseen: given, unlisted: given}
	for h := heads[chain[0]]; h.Base != nil; {
		path, err := others.find(h.Base.ID)
		if err != nil {
			return nil, err
		}
		if path == "" || slices.Contains(chain, path) {
			return nil, fmt.Errorf("%s has only what changed since backup %s of %s: put that file into the same folder, or give it too: %w", chain[len(chain)-1], h.Base.ID, h.Base.Created.Format(TimeFormat), ErrNoBase)
		}
		chain, h = append(chain, path), heads[path]
	}
	if len(chain) < len(given) {
		return nil, fmt.Errorf("only %d of the %d files belong to the backup in %s: give one backup", len(chain), len(given), chain[0])
	}
	return chain, nil
}

// ReadHead reads the beginning of a backup.
func ReadHead(in Storage, path string) (Head, error) {
	f, err := in.Open(path)
	if err != nil {
		return Head{}, err
	}
	defer f.Close()
	r, err := NewReader(f)
	if err != nil {
		return Head{}, fmt.Errorf("%s: %w", path, err)
	}
	return r.Head, nil
}

// finder looks for backups, first in the given files, then in their folders. It reads each head and each folder only
// once.
type finder struct {
	in       Storage
	heads    map[string]Head   // by path
	paths    map[string]string // by ID
	unseen   []string          // paths
	unlisted []string          // given files whose folders were not listed
	unread   error
}

// find returns the path of the backup with an ID, or "".
func (f *finder) find(id string) (_ string, err error) {
	for f.paths[id] == "" {
		switch {
		case len(f.unseen) > 0:
			f.see(f.unseen[0])
			f.unseen = f.unseen[1:]
		case len(f.unlisted) > 0:
			if f.unseen, err = f.in.Beside(f.unlisted[0]); err != nil {
				return "", err
			}
			f.unlisted = f.unlisted[1:]
		case f.unread != nil:
			return "", fmt.Errorf("look for backup %s, which this one is based on: %w", id, f.unread)
		default:
			return "", nil
		}
	}
	return f.paths[id], nil
}

func (f *finder) see(path string) {
	if _, known := f.heads[path]; !known {
		var err error
		f.heads[path], err = ReadHead(f.in, path)
		if err != nil && !notUnderstood(err) && !errors.Is(err, fs.ErrPermission) {
			f.unread = err
		}
	}
	if id := f.heads[path].ID; id != "" && f.paths[id] == "" {
		f.paths[id] = path
	}
}

// notUnderstood reports whether an error is about the bytes of a file, and not about reading them.
func notUnderstood(err error) bool { return errors.Is(err, ErrNotBackup) || errors.Is(err, ErrDamaged) }

// WriteFile writes a file with a temporary path. When write has succeeded and all is durable, the file gets the path that write returns.
// The temporary path must be free: others could read the backup through a file or a link that they left there.
func WriteFile(temporary string, write func(io.Writer) (path string, err error)) error {
	return writeFile(temporary, write, vfs.Rename)
}

// WriteNewFile is like WriteFile, but does not replace a file that has the path. The error is then fs.ErrExist.
func WriteNewFile(temporary string, write func(io.Writer) (path string, err error)) error {
	return writeFile(temporary, write, func(from, to string) error {
		if os.Link(from, to) == nil {
			return os.Remove(from)
		}
		// The path is taken, or the file system has no hard links.
		reserved, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		reserved.Close()
		if err = vfs.Rename(from, to); err != nil {
			os.Remove(to)
		}
		return err
	})
}

func writeFile(temporary string, write func(io.Writer) (path string, err error), rename func(from, to string) error) (err error) {
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			f.Close()
			os.Remove(temporary)
		}
	}()
	out := bufio.NewWriterSize(f, 1<<20)
	path, err := write(out)
	if err != nil {
		return err
	}
	for _, step := range []func() error{out.Flush, f.Sync, f.Close, func() error { return rename(temporary, path) }} {
		if err := step(); err != nil {
			return err
		}
	}
	// Some network and FUSE file systems cannot sync a directory.
	if err = vfs.SyncDir(filepath.Dir(path)); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
