package crashloop

import (
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"
)

// mappingLock lets close wait for writes. Windows cannot replace a mapping in one step, and the file cannot be removed while it is mapped.
type mappingLock = sync.RWMutex

func mapFile(f *os.File, size int) ([]byte, error) {
	mapping, err := windows.CreateFileMapping(windows.Handle(f.Fd()), nil, windows.PAGE_READWRITE, 0, uint32(size), nil)
	if err != nil {
		return nil, os.NewSyscallError("CreateFileMapping", err)
	}
	defer windows.CloseHandle(mapping) // the view keeps it alive
	address, err := windows.MapViewOfFile(mapping, windows.FILE_MAP_WRITE, 0, 0, uintptr(size))
	if err != nil {
		return nil, os.NewSyscallError("MapViewOfFile", err)
	}
	return unsafe.Slice((*byte)(unsafe.Add(nil, address)), size), nil
}

func (s *slots) close() error {
	s.mapped.Lock()
	defer s.mapped.Unlock()
	s.broken.Store(true)
	memory := s.memory
	if memory == nil {
		return nil
	}
	s.memory = nil
	return os.NewSyscallError("UnmapViewOfFile", windows.UnmapViewOfFile(uintptr(unsafe.Pointer(&memory[0]))))
}
