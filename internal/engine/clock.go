package engine

import (
	"slices"
	"sync/atomic"
	"time"
)

// fleetClock is the time of the groups on this node. It follows the median of the clocks of this node and of the nodes
// that it hears. So no single clock can change it, and it hardly changes when another node leads. Between heartbeats it
// follows the monotonic clock.
type fleetClock struct {
	ahead  atomic.Int64 // how far this time is ahead of the monotonic clock, 0 until it is known
	alone  atomic.Bool  // no other clock was heard since the start
	wrong  atomic.Int64 // by how much this node's own clock is ahead of the median, 0 if it is right
	atTick atomic.Int64 // the monotonic time of the last tick, 0 before the first

	// Only SendHeartbeats uses these. They are monotonic times, or 0.
	wrongSince int64 // since when this node's own clock is wrong
	leapSince  int64 // since when the other clocks are far ahead, but too few to be trusted
}

const (
	// clockTolerance is how far a clock may be from the median and still count as right. What is known of other clocks
	// is as old as their heartbeats.
	clockTolerance = 2 * time.Second
	// leapDelay is how long a few clocks must agree on a leap forward before the groups' time follows: it can never go back.
	leapDelay = 30 * time.Second
	// wrongClockDelay is how long this node's clock must be wrong before it is reported: heartbeats may have been late.
	wrongClockDelay = 5 * time.Second
)

// follow updates the clock at the monotonic time now. others are the clocks of other nodes, relative to the monotonic one here,
// and known is how many other nodes there are. It sorts others.
func (c *fleetClock) follow(now, wall int64, others []int64, known int) {
	have := c.ahead.Load()
	if len(others) == 0 && known > 0 && have != 0 && !c.alone.Load() {
		return // this node is cut off, and the time that most clocks gave continues
	}
	own := wall - now
	clocks := append(others, own)
	slices.Sort(clocks)
	middle := (len(clocks) - 1) / 2
	median := clocks[middle] // the earlier one of two, since a leap forward cannot be undone
	if d := own - median; d >= -int64(clockTolerance) && d <= int64(clockTolerance) {
		median, c.wrongSince = own, 0
		c.wrong.Store(0)
	} else if c.wrongSince == 0 {
		c.wrongSince = now
	} else if now-c.wrongSince >= int64(wrongClockDelay) {
		c.wrong.Store(d)
	}
	if have == 0 || median > have+int64(clockTolerance) {
		// A node that has just started and is alone has only its own clock.
		certain := 2*len(clocks) > known+1 && (len(clocks) > 1 || have == 0) ||
			have == 0 && len(clocks) > 1 && clocks[middle+1]-median <= int64(clockTolerance)
		if !certain && c.leapSince == 0 {
			c.leapSince = now
		}
		if !certain && now-c.leapSince < int64(leapDelay) {
			return
		}
	}
	c.leapSince = 0
	c.ahead.Store(median)
	c.alone.Store(len(clocks) == 1)
}

// certain reports whether the time comes from several clocks. That stays so while the node is cut off from the others.
func (c *fleetClock) certain() bool { return c.ahead.Load() != 0 && !c.alone.Load() }

// Now returns the time of the groups on this node, which does not depend on this node's clock alone. It may go back a little.
func (h *Host) Now() time.Time {
	if ahead := h.clock.ahead.Load(); ahead != 0 {
		return time.Unix(0, h.exec.Monotonic()+ahead)
	}
	return h.exec.Now()
}

// RoughNow is Now at the last tick, in ns since 1970. It reads no clock.
func (h *Host) RoughNow() int64 {
	if at, ahead := h.clock.atTick.Load(), h.clock.ahead.Load(); at != 0 && ahead != 0 {
		return at + ahead
	}
	return h.Now().UnixNano()
}

// ClockAhead returns by how much this node's clock is ahead of most others. It is negative if the clock is behind, and
// 0 if the difference is at most 2 s or has lasted for less than 5 s.
func (h *Host) ClockAhead() time.Duration { return time.Duration(h.clock.wrong.Load()) }

// stamper computes the time of the batches that a leader proposes in one term.
type stamper struct {
	term     uint64
	last, at int64 // the time of the last batch, and the monotonic time then
}

// stamp returns the time for the batches that the leader proposes now. It never goes back. If the group's time is ahead of real
// time, it goes on more slowly, by an eighth, until they meet.
func (m *member) stamp() int64 {
	s, now := &m.stamper, m.loop.now()
	if term := m.core.Term(); s.term != term {
		*s = stamper{term: term, at: now}
	}
	last := max(s.last, m.applyState.time.Load())
	var t int64
	c := &m.host.clock
	// The leader of a group with several voters will soon know other clocks, see leading.
	certain := !c.alone.Load() || len(m.core.Configuration().Voters) == 1
	if ahead := c.ahead.Load(); ahead != 0 && (certain || last == 0) {
		t = now + ahead
	} else if last == 0 {
		t = m.host.exec.Now().UnixNano()
	}
	s.last, s.at = max(t, last+(now-s.at)/8*7), now
	return s.last
}

// timeIsOld reports whether the group's last time is long ago. A leader that cannot set it yet must not serve: what a command
// begins by such a time, for example a lease, would be over as soon as the leader hears other clocks.
func (m *member) timeIsOld() bool {
	last := m.applyState.time.Load()
	return last != 0 && m.host.Now().UnixNano()-last > int64(clockTolerance)
}
