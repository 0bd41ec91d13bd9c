package liveness

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
)

// Pace is the state of a member's life in memory. Only Schedule.Set changes it.
//
//	loading → ticking ⇄ quiet
//	    ↘        ⇅     ↙
//	           asleep → leaving → on disk
//	             ↓
//	         leaderless → ticking
//
// Work wakes each of the sleeping ones. Any member can be halted or destroyed. One that is loaded again is a new member.
type Pace uint8

const (
	Loading   Pace = iota // it is not on its event loop yet
	OnDisk                // it was unloaded
	Destroyed             // its data is being deleted

	// From here on it is in the Schedule.
	Halted // it has failed, or the host is closed

	// From here on it runs.
	Ticking // it gets every tick
	Quiet   // it needs no ticks, see consensus.Core.Settle

	// From here on its core sleeps.
	Asleep
	Leaderless // its group has something to do and no leader, so it waits for its turn to wake up
	Leaving    // it waits for the snapshot that it needs to be unloaded
)

// While more than ManyAwake members of an event loop are awake, a group sleeps for the first time when it has been idle for EarlySleep.
// Otherwise the heartbeats of many groups that are called once would cost more than the calls. Groups that are called again and again
// stay awake as usual, because it costs more to wake them each time.
const (
	ManyAwake  = 256
	EarlySleep = 250 * time.Millisecond
)

// A Place is what a Schedule keeps in each member.
type Place struct {
	pace    Pace
	slept   bool  // since it was loaded
	awakeAt int32 // position in Schedule.awake while it is ticking
	ticket  duequeue.Ticket
	dueAt   int64 // its time in the queue: no later than it is due
	usedAt  int64
	work    uint64
}

// Pace returns the member's pace.
func (p *Place) Pace() Pace { return p.pace }

// HasSlept reports whether the member has fallen asleep since it was loaded.
func (p *Place) HasSlept() bool { return p.slept }

// UsedAt returns the time at which the member last became quiet after some work.
func (p *Place) UsedAt() int64 { return p.usedAt }

// Settle is called for a quiet member. work is a positive number that changes with each entry and read.
func (p *Place) Settle(work uint64, now func() int64) {
	if work != p.work || p.usedAt == 0 {
		p.work, p.usedAt = work, now()
	}
}

// Use makes the next Settle count as work.
func (p *Place) Use() { p.work = 0 }

// A Schedule has the members of one event loop: which of them need ticks, and when each must be visited. The zero value is empty.
type Schedule[M any] struct {
	members duequeue.Queue[M]
	awake   []M
	places  []*Place // of those
	quiet   int
}

// Set gives a member another pace. It returns true if the member was awake, and no longer is.
func (s *Schedule[M]) Set(m M, p *Place, next Pace) (rests bool) {
	was := p.pace
	p.pace = next
	switch {
	case was < Halted && next >= Halted:
		p.dueAt, p.ticket = duequeue.Never, duequeue.Add(&s.members, m, duequeue.Never)
	case was >= Halted && next < Halted:
		duequeue.Remove(&s.members, p.ticket)
	}
	switch {
	case next == Ticking:
		p.awakeAt, s.awake, s.places = int32(len(s.awake)), append(s.awake, m), append(s.places, p)
	case was == Ticking:
		at, last := p.awakeAt, len(s.awake)-1
		s.awake[at], s.places[at] = s.awake[last], s.places[last]
		s.places[at].awakeAt = at
		s.awake, s.places = slices.Delete(s.awake, last, last+1), slices.Delete(s.places, last, last+1)
	}
	if was == Quiet {
		s.quiet--
	} else if next == Quiet {
		s.quiet++
	}
	rests = (was == Ticking || was == Quiet) && next != Ticking && next != Quiet
	p.slept = p.slept || rests
	return rests
}

// Ticking returns the members that need ticks. Set changes the slice.
func (s *Schedule[M]) Ticking() []M { return s.awake }

// Quiet returns how many members are quiet.
func (s *Schedule[M]) Quiet() int { return s.quiet }

// SleepsEarly reports whether a member sleeps after EarlySleep.
func (s *Schedule[M]) SleepsEarly(p *Place) bool {
	return !p.slept && max(len(s.awake), s.quiet) > ManyAwake
}

// Len returns the number of members.
func (s *Schedule[M]) Len() int { return duequeue.Len(&s.members) }

// At returns the member at a position below Len.
func (s *Schedule[M]) At(position int) M { return duequeue.Item(&s.members, position) }

// First returns the member that must be visited first, if that is due by now.
func (s *Schedule[M]) First(now int64) (M, bool) { return duequeue.First(&s.members, now) }

// VisitAt sets the time of a member's next visit.
func (s *Schedule[M]) VisitAt(p *Place, at int64) {
	p.dueAt = at
	duequeue.Move(&s.members, p.ticket, at)
}

// VisitBy makes sure that a member is visited no later than at a time. Most calls only put that time off. Then the member keeps its place in the
// queue, and gets a later one at the visit.
func (s *Schedule[M]) VisitBy(p *Place, at int64) {
	if at < p.dueAt {
		s.VisitAt(p, at)
	}
}

// Holds reports whether the member at a position is rightly there.
func (s *Schedule[M]) Holds(position int, p *Place) bool {
	return p.pace >= Halted && duequeue.Holds(&s.members, position, p.ticket, p.dueAt)
}

// Turns spreads work that is due at once over the following ticks.
type Turns struct {
	left int   // in this tick
	last int64 // monotonic time of the last turn that was given out
}

// Refill begins a tick with so many turns.
func (t *Turns) Refill(turns int) { t.left = turns }

// Take uses up one turn of this tick. It returns false if none is left.
func (t *Turns) Take() bool {
	t.left--
	return t.left >= 0
}

// Later returns the time of a turn that comes after all others, if one follows the other at an interval.
func (t *Turns) Later(now int64, interval time.Duration) int64 {
	t.last = max(t.last, now) + int64(max(1, interval))
	return t.last
}

// MayUnload reports whether a group's settings, with their defaults, let its followers be records.
func MayUnload(c *group.Config) bool {
	return c.SleepAfter >= 0 && c.UnloadAfter > 0 && c.ElectionTimeout >= NodeTimeout
}
