//go:build !windows

package oserror

import "syscall"

// native is empty, since this system returns the POSIX errors.
var native map[syscall.Errno][]syscall.Errno
