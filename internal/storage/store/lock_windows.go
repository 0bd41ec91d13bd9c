package store

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// errHeld is the error of tryLock if another open file has the lock.
const errHeld = windows.ERROR_LOCK_VIOLATION

// lockedByte lies far beyond the pid, because other processes cannot read the bytes that are locked.
const lockedByte = 1 << 30

func tryLock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{Offset: lockedByte})
}

// closeLocked unlocks first, since Windows may take its time to release the locks of a closed file.
func closeLocked(f *os.File) error {
	err := windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, &windows.Overlapped{Offset: lockedByte})
	return errors.Join(err, f.Close())
}
