package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// OS is the file system of the operating system. The zero value is ready.
type OS struct{}

// MkdirAll implements FS.
func (OS) MkdirAll(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(filepath.Clean(dir)))
}

// List implements FS.
func (OS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Create implements FS.
func (OS) Create(name string) (File, error) {
	return openOS(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

// Open implements FS.
func (OS) Open(name string) (File, error) { return openOS(name, os.O_RDWR) }

// Rename implements FS.
func (OS) Rename(from, to string) error { return Rename(from, to) }

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// Space implements FS. If the folder does not exist yet, it uses the nearest parent.
func (OS) Space(dir string) (total, free int64, err error) {
	for {
		total, free, err = space(dir)
		up := filepath.Dir(dir)
		if !errors.Is(err, os.ErrNotExist) || up == dir {
			return total, free, err
		}
		dir = up
	}
}

// SyncDir implements FS.
func (OS) SyncDir(dir string) error { return SyncDir(dir) }

// ReadOnly opens files for reading only, for users who may not write them.
type ReadOnly struct{ OS }

// Open implements FS.
func (ReadOnly) Open(name string) (File, error) { return openOS(name, os.O_RDONLY) }

type osFile struct{ *os.File }

func openOS(name string, flags int) (File, error) {
	f, err := OpenFile(name, flags)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

const (
	zeroChunk = 1 << 20
	// zeroSync bounds the dirty pages during Allocate, so that a concurrent sync of
	// another file does not wait for a whole segment.
	zeroSync = 8 << 20
)

var zeros [zeroChunk]byte

// Sync implements File.
func (f osFile) Sync() error { return f.datasync() }

// Allocate implements File. It writes zeros, because overwriting them later changes no
// metadata, so that a sync has to write only the data.
func (f osFile) Allocate(size int64) (err error) {
	have, err := f.Size()
	if err != nil || have >= size {
		return err
	}
	defer func() {
		if err != nil {
			f.Truncate(have) // frees the space, and lets the next attempt sync all of it
		}
	}()
	f.reserve(have, size-have)
	for at, dirty := have, int64(0); at < size; {
		n := min(size-at, zeroChunk)
		if _, err := f.WriteAt(zeros[:n], at); err != nil {
			return fmt.Errorf("write zeros: %w", err)
		}
		at += n
		if dirty += n; dirty >= zeroSync {
			if err := f.Sync(); err != nil {
				return err
			}
			dirty = 0
		}
	}
	return f.File.Sync()
}
