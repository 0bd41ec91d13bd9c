package liveness

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
)

// Clock is the time of the groups on this node. It follows the median of the clocks of this node and of the nodes
// that it hears. So no single clock can change it, and it hardly changes when another node leads. Between heartbeats it
// follows the monotonic clock.
type Clock struct {
	ahead  atomic.Int64 // how far this time is ahead of the monotonic clock, 0 until it is known
	alone  atomic.Bool  // no other clock was heard since the start
	told   atomic.Bool  // FollowAgreed has had an agreed time
	wrong  atomic.Int64 // by how much this node's own clock is ahead of the median, 0 if it is right
	atTick atomic.Int64 // the monotonic time of the last tick, 0 before the first

	mu         sync.Mutex // guards the rest. The times are monotonic, and may be 0
	wrongSince int64      // since when this node's own clock is wrong
	leapSince  int64      // since when the other clocks are far ahead, but too few to be trusted
	confirmed  bool       // the clocks of most nodes agreed with this time when it was last set
}

const (
	// ClockTolerance is how far a clock may be from the median and still count as right. What is known of other clocks
	// is as old as their heartbeats.
	ClockTolerance = 2 * time.Second
	// leapDelay is how long a few clocks must agree on a leap forward before the groups' time follows: it can never go back.
	leapDelay = 30 * time.Second
	// setBackDelay is how long other clocks must be behind before they set back a confirmed time that this node's clock still shows.
	// A late heartbeat looks like a clock that is behind, and counts until the next one, or for NodeTimeout.
	setBackDelay = 2 * NodeTimeout
	// wrongClockDelay is how long this node's clock must be wrong before it is reported: heartbeats may have been late.
	wrongClockDelay = 5 * time.Second
)

// Follow updates the clock at the monotonic time now. others are the clocks of other nodes, relative to the monotonic one here,
// and known is how many other nodes there are. It sorts others.
func (c *Clock) Follow(now, wall int64, others []int64, known int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	have := c.ahead.Load()
	if len(others) == 0 && known > 0 && have != 0 && !c.alone.Load() {
		c.wrongSince = 0
		return // this node is cut off, and the time that most clocks gave continues
	}
	own := wall - now
	clocks := append(others, own)
	slices.Sort(clocks)
	middle := (len(clocks) - 1) / 2
	median := clocks[middle] // the earlier one of two, since a leap forward cannot be undone
	if c.judgeOwn(now, own, median) {
		median = own
	}
	if c.confirmed && median < min(own, have) && agree(own, have) && now-c.wrongSince < int64(setBackDelay) {
		return
	}
	if have == 0 || median > have+int64(ClockTolerance) {
		// A node that has just started and is alone has only its own clock.
		byMajority := 2*len(clocks) > known+1 && (len(clocks) > 1 || have == 0)
		seconded := have == 0 && len(clocks) > 1 && clocks[middle+1]-median <= int64(ClockTolerance)
		certain := byMajority || seconded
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
	agreeing := 0
	for _, clock := range clocks {
		if agree(clock, median) {
			agreeing++
		}
	}
	c.confirmed = agreeing > 1 && 2*agreeing > known+1
}

// judgeOwn records and reports whether this node's clock agrees with the right time. The caller holds mu.
func (c *Clock) judgeOwn(now, own, right int64) bool {
	switch {
	case agree(own, right):
		c.wrongSince = 0
		c.wrong.Store(0)
		return true
	case c.wrongSince == 0:
		c.wrongSince = now
	case now-c.wrongSince >= int64(wrongClockDelay):
		c.wrong.Store(own - right)
	}
	return false
}

// Confirmed returns the time in ns since 1970 if the clocks of most nodes agree with it, and else 0.
func (c *Clock) Confirmed(now int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.confirmed {
		return 0
	}
	return now + c.ahead.Load()
}

// FollowAgreed is Follow for a node that hears only a part of the fleet, in which wrong clocks could be the majority.
// It follows the confirmed times of the peers that hear all nodes. Each counts twice, so that one outvotes this node.
// While there are none, the last such time continues. The peers' own clocks count only before the first.
func (c *Clock) FollowAgreed(now, wall int64, r *Round, known int) {
	switch {
	case len(r.agreed) > 0:
		c.told.Store(true)
		c.Follow(now, wall, slices.Repeat(r.agreed, 2), 2*len(r.agreed))
	case !c.told.Load():
		c.Follow(now, wall, r.Clocks, known)
	case len(r.Clocks) > 0:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.judgeOwn(now, wall-now, c.ahead.Load())
	}
}

func agree(a, b int64) bool { return time.Duration(a-b).Abs() <= ClockTolerance }

// Certain reports whether the time comes from several clocks. That stays so while the node is cut off from the others.
func (c *Clock) Certain() bool { return c.ahead.Load() != 0 && !c.alone.Load() }

// Ahead returns how far the time of the groups is ahead of the monotonic clock, 0 until that is known.
func (c *Clock) Ahead() int64 { return c.ahead.Load() }

// Wrong returns by how much this node's own clock is ahead of the median, 0 if it is right.
func (c *Clock) Wrong() time.Duration { return time.Duration(c.wrong.Load()) }

// Tick notes the monotonic time of a tick, and returns that of the one before.
func (c *Clock) Tick(now int64) (last int64) { return c.atTick.Swap(now) }

// LastTick returns the monotonic time of the last tick, 0 before the first.
func (c *Clock) LastTick() int64 { return c.atTick.Load() }

// A Stamper computes the time of the batches that a leader proposes. It belongs to the member's event loop.
type Stamper struct {
	term     uint64
	last, at int64 // the time of the last batch, and the monotonic time then
}

// Stamp returns the time for the batches that are proposed at the monotonic time now. It never goes back, nor behind applied, the time of the
// group's state. If that is ahead of real time, it goes on more slowly, by an eighth, until they meet.
func (s *Stamper) Stamp(c *Clock, leader *consensus.Core, applied, now int64, wall func() time.Time) int64 {
	if term := leader.Term(); s.term != term {
		*s = Stamper{term: term, at: now}
	}
	last := max(s.last, applied)
	var t int64
	// The leader of a group with several voters will soon know other clocks.
	certain := !c.alone.Load() || len(leader.Configuration().Voters) == 1
	if ahead := c.ahead.Load(); ahead != 0 && (certain || last == 0) {
		t = now + ahead
	} else if own := wall().UnixNano(); last == 0 || own-last <= int64(ClockTolerance) {
		t = own // the group's time confirms it. Otherwise a change could get a time before its call
	}
	s.last, s.at = max(t, last+(now-s.at)/8*7), now
	return s.last
}
