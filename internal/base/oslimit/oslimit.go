// Package oslimit tells about the limits that the operating system sets for a process.
package oslimit

import (
	"syscall"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
)

// DiskFull reports whether err means that a disk, or this user's quota on it, is full.
func DiskFull(err error) bool {
	return oserror.Is(err, syscall.ENOSPC, syscall.EDQUOT)
}
