package inflight

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Batch is a batch that this leader appended to its log. Its times are monotonic, and 0 until they are reached.
type Batch struct {
	Index, Term uint64
	Waiters     []Waiter              // by the position of their items
	Runs        map[int]trial.ItemRun // see trial.Evaluation

	Appended  int64
	Synced    int64 // stays 0 if the followers alone have made the majority
	Committed int64
	Reached   int64 // when the apply worker began with the present item

	inline [1]Waiter // so that an entry with one command needs one allocation
}

// NewBatch returns a batch with room for so many items.
func NewBatch(index, term uint64, items int) *Batch {
	b := &Batch{Index: index, Term: term}
	if items <= len(b.inline) {
		b.Waiters = b.inline[:items]
	} else {
		b.Waiters = make([]Waiter, items)
	}
	return b
}

// A Waiter is the caller of one item.
type Waiter struct {
	Done      func([]byte, error) // nil if nobody waits, or after the answer
	Received  int64               // when the command reached this node; 0 if it is not timed
	Trace     func(*timing.Call)  // nil unless it is traced
	Evaluated *Evaluated          // nil in a state machine
}

// Evaluated says how the leader of an object ran an item, before it appended the result.
type Evaluated struct {
	Item         protocol.Item
	Began, Ended int64
	Rows         timing.Rows
	Locked       bool // it has waited for a transaction
}

// Fail gives an error to the waiters that have no answer yet. b may be nil.
func (b *Batch) Fail(err error) {
	if b == nil {
		return
	}
	for i := range b.Waiters {
		if done := b.Waiters[i].Done; done != nil {
			b.Waiters[i].Done = nil
			done(nil, err)
		}
	}
}

// AddSteps adds the steps of a waiter to a call, from its arrival until the apply worker reached its item.
func (b *Batch) AddSteps(c *timing.Call, w *Waiter) {
	at := w.Received
	until := func(end int64, p timing.Phase) {
		c.Add(p, time.Duration(end-at))
		at = max(at, end) // an event loop reads the clock once in an iteration, so its times can be a little early
	}
	if e := w.Evaluated; e != nil {
		until(e.Began, WaitPhase(e.Locked))
		until(e.Ended, timing.Code)
		c.Rows = e.Rows
	}
	until(b.Appended, timing.Queue)
	if b.Synced != 0 {
		until(b.Synced, timing.Disk)
	}
	until(b.Committed, timing.Quorum)
	until(b.Reached, timing.Queue)
}

// WaitPhase returns the phase of a command that has not run yet. If a transaction was ahead of it, all of that time counts as Lock.
func WaitPhase(locked bool) timing.Phase {
	if locked {
		return timing.Lock
	}
	return timing.Queue
}
