//go:build unix

package crashloop

import (
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mappingLock does nothing, because close keeps the addresses.
type mappingLock struct{}

func (mappingLock) RLock()   {}
func (mappingLock) RUnlock() {}

func mapFile(f *os.File, size int) ([]byte, error) {
	return unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
}

// close replaces the mapping by one without access, which needs no memory. If it freed the addresses, a call that returns just now could
// write to whatever gets them next.
func (s *slots) close() error {
	s.broken.Store(true)
	_, err := unix.MmapPtr(-1, 0, unsafe.Pointer(&s.memory[0]), uintptr(len(s.memory)), unix.PROT_NONE, unix.MAP_FIXED|unix.MAP_PRIVATE|unix.MAP_ANON)
	runtime.AddCleanup(s, func(memory []byte) { _ = unix.Munmap(memory) }, s.memory)
	return err
}
