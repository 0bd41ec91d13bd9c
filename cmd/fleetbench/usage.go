package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/raftfleet/raftfleet/internal/replica/engine/cpu"
)

// Usage is what a process has used so far.
type Usage struct {
	At  time.Time
	CPU time.Duration
	RSS int64 // resident bytes, 0 if the system does not report them
	// Mapped is the part of RSS that is files, such as the store's.
	Mapped int64
	Peak   int64 // the most of RSS less Mapped so far, if the memory is limited or watched
	Heap   int64 // live bytes after a garbage collection, if one was requested
}

func usageNow(collect bool) Usage {
	u := Usage{At: time.Now(), CPU: cpu.Used()}
	u.RSS, u.Mapped = residentBytes()
	if collect {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		u.Heap = int64(m.HeapAlloc)
	}
	return u
}

func residentBytes() (all, files int64) {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, 0
	}
	var size, resident, shared int64
	if _, err := fmt.Sscan(string(b), &size, &resident, &shared); err != nil {
		return 0, 0
	}
	return resident * int64(os.Getpagesize()), shared * int64(os.Getpagesize())
}

// diskUse adds up the blocks of all files below a folder.
func diskUse(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // a file that was just removed uses no space
		}
		info, err := d.Info()
		if err != nil {
			return nil
		}
		bytes += allocatedBytes(info)
		return nil
	})
	return bytes
}
