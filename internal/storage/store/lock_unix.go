//go:build unix

package store

import (
	"os"
	"syscall"
)

// errHeld is the error of tryLock if another open file has the lock.
const errHeld = syscall.EWOULDBLOCK

func tryLock(f *os.File) error {
	for {
		if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != syscall.EINTR {
			return err
		}
	}
}

func closeLocked(f *os.File) error { return f.Close() }
