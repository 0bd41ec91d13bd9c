// Package borrowed decides which log entries live in pooled memory.
package borrowed

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
)

// MinBytes is the size from which memory for an entry is reused. Smaller entries would need half as much again.
const MinBytes = 4 << 10

// A Pool provides memory for entries.
type Pool struct {
	// Always reuses the memory of small entries too, because the simulator has no others.
	Always bool
}

// NewEntry returns memory for an entry of a leader.
func (p Pool) NewEntry(size int) ([]byte, *bufpool.Buffer) {
	if size < MinBytes && !p.Always {
		return make([]byte, 0, size), nil
	}
	memory := bufpool.New(size)
	return memory.Bytes, memory
}

// CopySmall copies received entries if they need only a small part of their memory, and returns the memory that holds
// them. The core keeps entries until there are many. Without a copy, a group with an occasional small entry would keep
// everything that its node received meanwhile, for all groups.
func (p Pool) CopySmall(entries []consensus.Entry, memory *bufpool.Buffer) *bufpool.Buffer {
	size := 0
	for i := range entries {
		size += len(entries[i].Data)
	}
	if memory == nil || len(entries) == 0 || size >= MinBytes || cap(memory.Bytes) <= 4*size {
		return memory
	}
	b, copied := p.NewEntry(size)
	for i := range entries {
		from := len(b)
		b = append(b, entries[i].Data...)
		entries[i].Data = b[from:len(b):len(b)]
	}
	memory.Release()
	return copied
}
