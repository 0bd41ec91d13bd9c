package engine

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
)

// reusedBytes is the size from which memory for an entry is reused. Smaller entries would need half as much again for that.
const reusedBytes = 4 << 10

// newEntry returns memory for an entry of a leader.
func (h *shared) newEntry(size int) ([]byte, *bufpool.Buffer) {
	if size < reusedBytes && !h.config.Manual { // the simulator has only small entries
		return make([]byte, 0, size), nil
	}
	memory := bufpool.New(size)
	return memory.Bytes, memory
}

// copySmall copies received entries if they need only a small part of their memory, and returns the memory that they are in then. The core
// keeps entries until there are many. Otherwise a group with a small entry now and then would keep everything that its node received
// meanwhile, for all groups.
func (h *shared) copySmall(entries []consensus.Entry, memory *bufpool.Buffer) *bufpool.Buffer {
	size := 0
	for i := range entries {
		size += len(entries[i].Data)
	}
	if memory == nil || len(entries) == 0 || size >= reusedBytes || cap(memory.Bytes) <= 4*size {
		return memory
	}
	b, copied := h.newEntry(size)
	for i := range entries {
		from := len(b)
		b = append(b, entries[i].Data...)
		entries[i].Data = b[from:len(b):len(b)]
	}
	memory.Release()
	return copied
}
