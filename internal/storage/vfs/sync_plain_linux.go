//go:build !gc || go1.28

package vfs

import "syscall"

func fdatasync(fd uintptr) error { return syscall.Fdatasync(int(fd)) }
