// Package queue decides which proposals of a group go into its next log entry, and in which order.
//
// It has no clock, lock or goroutine. It learns the state of the group through an Object, and only calls back to answer
// the proposals that it drops. A Queue belongs to one event loop.
package queue

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// An Object is what a queue needs to know about its group.
type Object interface {
	Name() string
	// Lock returns who holds the object in the applied state.
	Lock() Lock
	// Indexes returns the last entry that is applied, and the last one in the log.
	Indexes() (applied, last uint64)
	// Now returns the monotonic time, and FleetTime the nanoseconds since 1970.
	Now() int64
	FleetTime() int64
	Terms() protocol.Terms
	// Dropped is called before a proposal is refused because it has waited too long.
	Dropped(*Proposal)
}

// A Queue has the proposals that are not in the log yet. The zero value is empty.
type Queue struct {
	// Open counts the direct transactions that are parked outside of the queue, and has their reservations.
	Open parked.Group

	waiting  []Proposal
	lockedAt uint64 // the index of the last entry that may have locked the object
	bytes    int
	repeated int // limits the next entry, unless it is 0; see StepAside
}

// Len returns the number of waiting proposals.
func (q *Queue) Len() int { return len(q.waiting) }

// Bytes returns the sum of their sizes.
func (q *Queue) Bytes() int { return q.bytes }

// Waiting returns the proposals until the queue changes. The caller must not reorder them or change their items.
func (q *Queue) Waiting() []Proposal { return q.waiting }

// LockedAt returns the index of the last entry that may have locked the object.
func (q *Queue) LockedAt() uint64 { return q.lockedAt }

// Push adds a copy of a proposal at the end.
func (q *Queue) Push(p *Proposal) { q.waiting, q.bytes = append(q.waiting, *p), q.bytes+p.Size() }

// PushFront adds a copy of a proposal at the front.
func (q *Queue) PushFront(p *Proposal) {
	q.waiting, q.bytes = slices.Insert(q.waiting, 0, *p), q.bytes+p.Size()
}

// Shrink makes an empty queue use the given memory instead of its own.
func (q *Queue) Shrink(memory []Proposal) {
	if len(q.waiting) == 0 {
		clear(memory)
		q.waiting = memory[:0]
	}
}

// remove is the only way out of the queue. It keeps the order of the other proposals.
func (q *Queue) remove(leaves func(i int, p *Proposal) bool) {
	kept := 0
	for i := range q.waiting {
		p := &q.waiting[i]
		if leaves(i, p) {
			q.bytes -= p.Size()
			continue
		}
		if kept != i {
			q.waiting[kept] = *p
		}
		kept++
	}
	clear(q.waiting[kept:])
	q.waiting = q.waiting[:kept]
}

// Pop removes the first n proposals without answering them.
func (q *Queue) Pop(n int) { q.remove(func(i int, _ *Proposal) bool { return i < n }) }

// Refuse answers and removes the proposals for which there is an error. i is the position before the call.
func (q *Queue) Refuse(errorFor func(i int, p *Proposal) error) {
	q.remove(func(i int, p *Proposal) bool {
		err := errorFor(i, p)
		if err != nil {
			p.Done(nil, err)
		}
		return err != nil
	})
}

// RefuseAll answers all proposals with an error, and frees their memory.
func (q *Queue) RefuseAll(err error) {
	q.Refuse(func(int, *Proposal) error { return err })
	q.Shrink(nil)
}

var errLate = fmt.Errorf("the caller's time was over before the command had its turn: %w", group.ErrOverloaded)

// DropLate refuses the proposals whose callers have given up, and reports whether that has emptied the queue. None of
// them may be in an evaluation.
func (q *Queue) DropLate(o Object) bool {
	now, before := o.Now(), len(q.waiting)
	q.Refuse(func(_ int, p *Proposal) error {
		if p.Deadline == 0 || p.Deadline >= now {
			return nil
		}
		o.Dropped(p)
		return errLate
	})
	return before > 0 && len(q.waiting) == 0
}

// Withdraw refuses the item of a direct transaction, and returns the position that it had, or -1.
func (q *Queue) Withdraw(o Object, d *parked.Transaction, why error) (position int) {
	position = -1
	q.Refuse(func(i int, p *Proposal) error {
		if p.Direct != d {
			return nil
		}
		position = i
		o.Dropped(p)
		return why
	})
	return position
}

// Next orders the queue, and returns the proposals for the next entry of an object. They stay at its front.
func (q *Queue) Next(o Object) []Proposal {
	n := q.order(o)
	if n == 0 {
		return nil
	}
	if q.repeated > 0 {
		n, q.repeated = min(n, q.repeated), 0
	}
	n, _ = Fitting(q.waiting[:n])
	return q.waiting[:n]
}

// Proposing records that the first n proposals go into the entry with an index.
func (q *Queue) Proposing(n int, index uint64) {
	if wantLock(q.waiting[:n]) {
		q.lockedAt = index
		q.Open.Locking()
	}
}

// StepAside removes and returns the proposals at some ascending positions among those that were evaluated. The others
// of that evaluation come next by themselves, so that later proposals cannot starve them.
func (q *Queue) StepAside(positions []int, evaluated int) (aside []Proposal) {
	q.remove(func(i int, p *Proposal) bool {
		_, found := slices.BinarySearch(positions, i)
		if found {
			aside = append(aside, *p)
		}
		return found
	})
	q.repeated = evaluated - len(aside)
	return aside
}

// GrantReservations lets the parked transactions go on that wait until the object is not locked. No evaluation that
// may lock it must be running.
func (q *Queue) GrantReservations(o Object) {
	if !q.Open.Wanted() || o.Lock().isHeld() {
		return
	}
	if applied, last := o.Indexes(); applied >= min(q.lockedAt, last) {
		q.Open.Grant(wantLock(q.waiting))
	}
}

func wantLock(proposals []Proposal) bool {
	for i := range proposals {
		if proposals[i].WantsLock() {
			return true
		}
	}
	return false
}
