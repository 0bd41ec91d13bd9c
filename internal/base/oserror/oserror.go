// Package oserror recognizes errors of the operating system by their POSIX names.
//
// On Windows, constants such as syscall.ENOSPC exist, but the system never returns them, so errors.Is alone finds nothing.
package oserror

import (
	"errors"
	"slices"
	"syscall"
)

// Is reports whether err is one of some POSIX errors, or what this system returns in its place.
func Is(err error, posix ...syscall.Errno) bool {
	is := func(e syscall.Errno) bool { return errors.Is(err, e) }
	return slices.ContainsFunc(posix, func(e syscall.Errno) bool { return is(e) || slices.ContainsFunc(native[e], is) })
}
