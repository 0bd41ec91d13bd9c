//go:build unix

package main

import (
	"os"
	"syscall"
)

// tryLock reports whether it has locked a file or directory. The lock ends when that is closed, or when the process ends.
func tryLock(f *os.File) bool {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
}
