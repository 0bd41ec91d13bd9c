//go:build !race

package vfs

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxCachedRead is the most that readCached copies, since nothing can interrupt it.
const maxCachedRead = 256 << 10

// ReadAt reads from the page cache without telling Go's scheduler. Package rawio explains why.
func (f osFile) ReadAt(b []byte, off int64) (int, error) {
	if len(b) > 0 && len(b) <= maxCachedRead && off >= 0 && readCached(f.File, b, off) {
		return len(b), nil
	}
	return f.File.ReadAt(b, off)
}

// readCached reports whether it could fill b without waiting for the disk.
func readCached(f *os.File, b []byte, off int64) (whole bool) {
	raw, err := f.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // it fails only for a closed file, which f.ReadAt then reports
		piece := unix.Iovec{Base: &b[0]}
		piece.SetLen(len(b))
		low, high := uintptr(off), uintptr(off>>32) // a 64-bit kernel ignores high
		n, _, errno := syscall.RawSyscall6(
			unix.SYS_PREADV2, fd, uintptr(unsafe.Pointer(&piece)), 1, low, high, unix.RWF_NOWAIT)
		whole = errno == 0 && int(n) == len(b)
	})
	return whole
}
