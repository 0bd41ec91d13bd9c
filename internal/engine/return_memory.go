package engine

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// returnInterval is how often the host looks whether memory can be returned to the system.
const returnInterval = time.Minute

// returnMemory returns free memory to the system after so many more members were unloaded than loaded that it is a quarter of the heap. Go would keep
// as much free memory as is in use, for a program that soon needs it again. It costs a garbage collection.
func (h *Host) returnMemory() {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	if metrics.Read(heap); h.unloadedBytes.Load() < int64(heap[0].Value.Uint64()/4) {
		return
	}
	h.unloadedBytes.Store(0)
	debug.FreeOSMemory()
}

// reuse notes that a member takes memory that unloaded ones may have left.
func (h *Host) reuse(bytes int64) {
	for left := h.unloadedBytes.Load(); !h.unloadedBytes.CompareAndSwap(left, max(0, left-bytes)); left = h.unloadedBytes.Load() {
	}
}
