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
	for h := heads[chain[0]]; h.Base != nil; {
		path, next, err := find(in, h.Base.ID, given, heads)
		if err != nil {
			return nil, err
		}
		if path == "" || slices.Contains(chain, path) {
			return nil, fmt.Errorf("%s has only what changed since backup %s of %s: put that file into the same folder, or give it too: %w", chain[len(chain)-1], h.Base.ID, h.Base.Created.Format(TimeFormat), ErrNoBase)
		}
		chain, h = append(chain, path), next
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

// find looks for the backup with an ID, first in the given files, then in their folders. It adds the heads that it reads to heads.
func find(in Storage, id string, given []string, heads map[string]Head) (path string, h Head, err error) {
	var unread error
	among := func(paths []string) bool {
		for _, path = range paths {
			if _, known := heads[path]; !known {
				if heads[path], err = ReadHead(in, path); err != nil && !notUnderstood(err) && !errors.Is(err, fs.ErrPermission) {
					unread = err
				}
			}
			if h = heads[path]; h.ID == id {
				return true
			}
		}
		return false
	}
	if among(given) {
		return path, h, nil
	}
	for _, file := range given {
		others, err := in.Beside(file)
		if err != nil {
			return "", Head{}, err
		}
		if among(others) {
			return path, h, nil
		}
	}
	if unread != nil {
		unread = fmt.Errorf("look for backup %s, which this one is based on: %w", id, unread)
	}
	return "", Head{}, unread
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
