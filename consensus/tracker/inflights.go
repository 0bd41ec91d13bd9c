package tracker

import (
	"iter"
	"slices"
)

// Inflights are the append messages that were sent to one follower and not acknowledged yet. The zero value is empty.
type Inflights struct {
	oldest inflight   // often the only one, which then needs no allocation
	buffer []inflight // a ring buffer of the others; its length is a power of two
	head   int
	count  int // with the oldest
	bytes  uint64
}

// at returns a message, 0 for the oldest.
func (w *Inflights) at(i int) *inflight {
	if i == 0 {
		return &w.oldest
	}
	return &w.buffer[(w.head+i-1)&(len(w.buffer)-1)]
}

type inflight struct {
	last, bytes uint64 // the last index of a message and its size
}

// Count returns the number of messages.
func (w *Inflights) Count() int { return w.count }

// Bytes returns the size of all messages.
func (w *Inflights) Bytes() uint64 { return w.bytes }

// Newest returns the size of the newest message, 0 if there is none.
func (w *Inflights) Newest() uint64 {
	if w.count == 0 {
		return 0
	}
	return w.at(w.count - 1).bytes
}

// Full reports whether no other message may be sent now.
func (w *Inflights) Full(maxMessages int, maxBytes uint64) bool {
	return w.count >= maxMessages || w.bytes >= maxBytes
}

// Add adds a message whose last entry has the index last. Each call must have a higher index than the one before.
func (w *Inflights) Add(last, bytes uint64) {
	if w.count == len(w.buffer)+1 {
		w.grow()
	}
	*w.at(w.count) = inflight{last, bytes}
	w.count++
	w.bytes += bytes
}

// Free removes the messages whose entries all have indexes up to index.
func (w *Inflights) Free(index uint64) {
	for w.count > 0 && w.oldest.last <= index {
		w.bytes -= w.oldest.bytes
		if w.count--; w.count > 0 {
			w.oldest, w.head = w.buffer[w.head], (w.head+1)&(len(w.buffer)-1)
		}
	}
}

// All returns the last index and the size of each message, the oldest first.
func (w *Inflights) All() iter.Seq2[uint64, uint64] {
	return func(yield func(last, bytes uint64) bool) {
		for i := range w.count {
			if f := w.at(i); !yield(f.last, f.bytes) {
				return
			}
		}
	}
}

// Clone returns an independent copy.
func (w *Inflights) Clone() Inflights {
	c := *w
	c.buffer = slices.Clone(w.buffer)
	return c
}

// Reset removes all messages and frees the memory.
func (w *Inflights) Reset() { *w = Inflights{} }

func (w *Inflights) grow() {
	buffer := make([]inflight, max(8, 2*len(w.buffer)))
	for i := range w.count - 1 {
		buffer[i] = *w.at(i + 1)
	}
	w.buffer, w.head = buffer, 0
}
