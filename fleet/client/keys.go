package client

import (
	"crypto/rand"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// briefKeys makes the keys for transactions that have none of the application's.
type briefKeys struct {
	hasSlots atomic.Bool // the node that was heard last has said that its fleet knows them

	mu   sync.Mutex
	free []*typedef.KeySlot // the last one is used first, so that objects see few of them
}

// take returns a key. The caller must call done when it no longer needs the outcome.
func (b *briefKeys) take() (key string, done func()) {
	if !b.hasSlots.Load() {
		return typedef.BriefKey + rand.Text(), func() {}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var slot *typedef.KeySlot
	if n := len(b.free); n > 0 {
		slot, b.free = b.free[n-1], b.free[:n-1]
	} else {
		slot = new(typedef.KeySlot)
		rand.Read(slot.ID[:])
	}
	return slot.Next(), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.free = append(b.free, slot)
	}
}
