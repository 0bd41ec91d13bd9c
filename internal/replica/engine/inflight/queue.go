// Package inflight keeps what belongs to a member's entries while they are under way: the callers that wait for them, and the memory that they are in.
// A Queue and a Borrowed belong to the member's event loop. A Batch that was taken passes to the apply worker.
package inflight

import (
	"slices"
	"time"
)

// Queue holds the batches that are not committed yet, by index.
type Queue struct {
	items      []*Batch
	head       int
	inline     [1]*Batch // where items begin
	proposedAt int64
	rare       bool
}

// Len returns the number of batches.
func (q *Queue) Len() int { return len(q.items) - q.head }

// Proposed notes the monotonic time of an entry.
func (q *Queue) Proposed(now int64, tick time.Duration) {
	q.rare, q.proposedAt = now-q.proposedAt >= int64(tick), now
}

// ProposedAt returns the monotonic time of the last entry, or 0.
func (q *Queue) ProposedAt() int64 { return q.proposedAt }

// Rare reports whether the last two entries were at least a tick apart. Then the next one will hardly take the commit index along.
func (q *Queue) Rare() bool { return q.rare }

// Push adds the newest batch.
func (q *Queue) Push(p *Batch) {
	if 2*q.head >= len(q.items) {
		q.items, q.head = slices.Delete(q.items, 0, q.head), 0
	}
	q.items = append(q.items, p)
}

// Synced notes the monotonic time at which the leader's log is durable up to an index.
func (q *Queue) Synced(index uint64, now int64) {
	for _, p := range slices.Backward(q.items[q.head:]) {
		if p.Synced != 0 {
			return
		}
		if p.Index <= index {
			p.Synced = now
		}
	}
}

// Take returns the batch of the committed entry at (index, term), or nil. Batches before it, or at its index with another term,
// were replaced in the log and will never be applied: their waiters get the error replaced.
func (q *Queue) Take(index, term uint64, replaced error) *Batch {
	for q.Len() > 0 && q.items[q.head].Index <= index {
		p := q.items[q.head]
		q.items[q.head] = nil
		q.head++
		if p.Index == index && p.Term == term {
			return p
		}
		p.Fail(replaced)
	}
	return nil
}

// FailAll empties the queue, and gives all waiters an error.
func (q *Queue) FailAll(err error) {
	for _, p := range q.items[q.head:] {
		p.Fail(err)
	}
	q.items, q.head = nil, 0
}

// Shrink frees the memory of an empty queue.
func (q *Queue) Shrink() {
	if q.Len() == 0 {
		q.inline[0], q.items, q.head = nil, q.inline[:0], 0
	}
}
