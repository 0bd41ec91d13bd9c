package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// Files finds the files of a backup, the newest first. Those that it is based on are among the given ones, or in their folders.
// The order of the given files does not matter. The error is ErrNoBase if one is missing, and says which.
func Files(given ...string) ([]string, error) {
	heads := make(map[string]Head) // by path
	based := make(map[string]bool) // IDs that others are based on
	for _, path := range given {
		h, err := readHead(path)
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
		path, next, err := find(h.Base.ID, given)
		if err != nil {
			return nil, err
		}
		if path == "" {
			return nil, fmt.Errorf("%s has only what changed since backup %s of %s: put that file into the same folder, or give it too: %w", chain[len(chain)-1], h.Base.ID, h.Base.Created.Format(TimeFormat), ErrNoBase)
		}
		chain, h = append(chain, path), next
	}
	if len(chain) < len(given) {
		return nil, fmt.Errorf("only %d of the %d files belong to the backup in %s: give one backup", len(chain), len(given), chain[0])
	}
	return chain, nil
}

func readHead(path string) (Head, error) {
	f, err := os.Open(path)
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

// find looks for the backup with an ID, first in the given files, then in their folders.
func find(id string, given []string) (path string, h Head, err error) {
	candidates := slices.Clone(given)
	for _, path := range given {
		entries, err := os.ReadDir(filepath.Dir(path))
		if err != nil {
			return "", Head{}, err
		}
		for _, e := range entries {
			if e.Type().IsRegular() {
				candidates = append(candidates, filepath.Join(filepath.Dir(path), e.Name()))
			}
		}
	}
	for _, path := range candidates {
		if h, err := readHead(path); err == nil && h.ID == id {
			return path, h, nil
		}
	}
	return "", Head{}, nil
}

// WriteFile writes a file with a temporary path. When write has succeeded and all is durable, the file gets the path that write returns.
// The temporary path must be free: others could read the backup through a file or a link that they left there.
func WriteFile(temporary string, write func(io.Writer) (path string, err error)) error {
	return writeFile(temporary, write, os.Rename)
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
		if err = os.Rename(from, to); err != nil {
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
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Open opens files to be read one after the other.
func Open(paths []string) (io.ReadCloser, error) {
	all := &opened{}
	var readers []io.Reader
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return nil, errors.Join(err, all.Close())
		}
		all.files = append(all.files, f)
		readers = append(readers, f)
	}
	all.Reader = io.MultiReader(readers...)
	return all, nil
}

type opened struct {
	io.Reader
	files []*os.File
}

func (o *opened) Close() error {
	var errs []error
	for _, f := range o.files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}
