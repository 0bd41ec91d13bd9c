//go:build unix

package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// OpenFile is like os.OpenFile, for a private file that may be renamed or removed while it is open.
func OpenFile(name string, flags int) (*os.File, error) { return os.OpenFile(name, flags, 0o600) }

// Rename moves a file, replacing what was there. Portable callers close the file that is replaced first.
func Rename(from, to string) error { return os.Rename(from, to) }

// SyncDir makes the names in a directory of the operating system durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func space(dir string) (total, free int64, err error) {
	var s unix.Statfs_t
	err = unix.Statfs(dir, &s)
	return int64(s.Blocks) * blockBytes(&s), int64(s.Bavail) * blockBytes(&s), err
}
