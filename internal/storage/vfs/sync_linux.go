//go:build gc && !go1.28

package vfs

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// During a normal system call, a goroutine keeps its processor until the runtime's monitor notices the wait and takes
// it away. Meanwhile, the goroutines that are queued there cannot run, and the monitor polls at its highest rate. A
// sync always waits, so it gives up the processor before it begins.
//
// The runtime keeps these two functions available to other packages (go.dev/issue/67401). The build constraint names
// the versions of Go for which that was checked.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

func fdatasync(fd uintptr) error {
	if errno := blockingFdatasync(fd); errno != 0 {
		return errno
	}
	return nil
}

// Between the two calls of the runtime, the stack must not grow, and no instrumented code may run.
//
//go:nosplit
//go:norace
//go:noinline
func blockingFdatasync(fd uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(syscall.SYS_FDATASYNC, fd, 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}
