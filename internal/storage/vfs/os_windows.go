package vfs

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// Virus scanners and indexers open files briefly, and meanwhile keep others from opening or renaming them.
const (
	busyAttempts = 100
	busyPause    = 10 * time.Millisecond
)

// whileBusy repeats an operation, for about a second, as long as it fails with one of some errors.
func whileBusy(do func() error, busy ...error) error {
	err := do()
	for attempt := 1; attempt < busyAttempts && isAny(err, busy...); attempt++ {
		time.Sleep(busyPause)
		err = do()
	}
	return err
}

func isAny(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// OpenFile is like os.OpenFile, for a file that may be renamed or removed while it is open. That takes FILE_SHARE_DELETE, which
// package os does not set. A new file inherits the permissions of its directory. O_APPEND and O_SYNC are not supported.
func OpenFile(name string, flags int) (*os.File, error) {
	if flags&(os.O_APPEND|os.O_SYNC) != 0 {
		return nil, &os.PathError{Op: "open", Path: name, Err: errors.ErrUnsupported}
	}
	var access, attributes uint32 = windows.GENERIC_READ | windows.GENERIC_WRITE, windows.FILE_ATTRIBUTE_NORMAL
	if flags&(os.O_WRONLY|os.O_RDWR) == 0 {
		access, attributes = windows.GENERIC_READ, windows.FILE_FLAG_BACKUP_SEMANTICS // it may be a directory
	}
	var disposition uint32 = windows.OPEN_EXISTING
	switch {
	case flags&os.O_CREATE != 0 && flags&os.O_EXCL != 0:
		disposition = windows.CREATE_NEW
	case flags&os.O_CREATE != 0:
		disposition = windows.OPEN_ALWAYS
	}
	var f *os.File
	err := whileBusy(func() (err error) {
		f, err = openShared(name, access, disposition, attributes)
		return err
	}, windows.ERROR_SHARING_VIOLATION)
	if err == nil && flags&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, err
}

func openShared(name string, access, disposition, attributes uint32) (*os.File, error) {
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	var h windows.Handle
	path, err := windows.UTF16PtrFromString(name)
	if err == nil {
		h, err = windows.CreateFile(path, access, share, nil, disposition, attributes, 0)
	}
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(h), name), nil
}

// Rename moves a file, replacing what was there. The file that is replaced must not be open.
func Rename(from, to string) error {
	return whileBusy(func() error { return os.Rename(from, to) }, windows.ERROR_SHARING_VIOLATION, windows.ERROR_ACCESS_DENIED)
}

// SyncDir makes the names in a directory durable, where Windows allows it: a sync needs the right to write to the directory,
// and not every file system has one. Otherwise it does nothing.
func SyncDir(dir string) error {
	d, err := openShared(dir, windows.GENERIC_WRITE, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if isAny(err, os.ErrPermission, errors.ErrUnsupported,
		windows.ERROR_SHARING_VIOLATION, windows.ERROR_INVALID_FUNCTION, windows.ERROR_INVALID_PARAMETER) {
		return nil
	}
	return err
}

func space(dir string) (total, free int64, err error) {
	path, err := windows.UTF16PtrFromString(dir + `\`) // the name of a network share must end with a backslash
	if err != nil {
		return 0, 0, err
	}
	var available, size uint64
	err = windows.GetDiskFreeSpaceEx(path, &available, &size, nil)
	return int64(size), int64(available), err
}

func (f osFile) datasync() error { return f.File.Sync() }

// reserve does nothing: the zeros that follow take the space.
func (f osFile) reserve(from, n int64) {}
