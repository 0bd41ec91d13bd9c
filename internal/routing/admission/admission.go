// Package admission refuses calls at once while a node or a client makes more of them than the fleet answers. Otherwise the queues of all nodes
// would grow until attempts time out and are repeated, and the fleet would answer less and less.
//
// A caller keeps only as many calls in flight as the fleet answers within a delay. By Little's law they then take about that long. Calls may also be
// in flight because their group or node hangs, and these must not keep healthy calls out. So the limit holds only while most answers are slow,
// and calls that are far older than the answered ones do not count toward it.
package admission

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/quota"
)

// DefaultDelay is the default of Control.Delay for nodes and clients.
const DefaultDelay = 250 * time.Millisecond

const (
	// alwaysAdmitted is how many calls of one group may be in flight, however slow they are.
	alwaysAdmitted = 1024
	// busy is how many calls must be in flight before ages and answers are counted. Below it, a call costs only its claim.
	busy = alwaysAdmitted / 2
	// periods is how many periods the Delay has. The limit is set once in each, and an answer is slow if it took longer than one.
	periods = 10
	// probeEvery is how often a call is admitted beyond the limit. If those in flight hang, its answer ends the limit.
	probeEvery = 10 * time.Millisecond
	// A call that has waited overtakenAfter times the mean latency is not in the same queue as the others.
	overtakenAfter = 4
)

var errRefused = fmt.Errorf("the fleet answers more slowly than it is called, so calls would wait longer than Config.OverloadDelay allows: %w", group.ErrOverloaded)

// Control admits the calls of one node or client. Groups and tokens share its limit, so that the calls of a slow or busy group keep no others out.
// Its methods are safe for concurrent use.
type Control struct {
	Delay time.Duration // not positive: no call is refused

	inFlight quota.Bound
	ages     ages
	probed   atomic.Int64 // the multiple of probeEvery at the last probe

	mu      sync.Mutex
	began   time.Time // of the present period
	present period
	last    [periods]period // the newest first
}

// A period counts the calls that were answered in it.
type period struct {
	answers, slow int
	latencies     time.Duration // their sum
	length        time.Duration
}

func (p period) meanLatency() time.Duration { return p.latencies / time.Duration(p.answers) }

// A Slot is what an admitted call holds.
type Slot struct {
	claim quota.Claim
	aged  bool // it counts in Control.ages
}

// Enter admits a call, or returns an error that matches group.ErrOverloaded. Without an error, call Leave when the call has ended.
func (c *Control) Enter(now time.Time, u quota.User) (Slot, error) {
	slot := Slot{claim: c.inFlight.For(u)}
	if slot.claim.Take(1) {
		if slot.aged = c.inFlight.Used() >= busy; slot.aged { // the others count as old
			c.ages.at(now).Add(1)
		}
		return slot, nil
	}
	// Callers may come out of order, and a clock may be set back by any amount.
	at, last := now.UnixNano()/int64(probeEvery), c.probed.Load()
	if at <= last && at > last-100 || !c.probed.CompareAndSwap(last, at) {
		return slot, errRefused
	}
	return slot, nil
}

// Leave ends a call. began is the time that Enter was given.
func (c *Control) Leave(slot *Slot, began time.Time, took time.Duration, answered bool) {
	if slot.aged {
		c.ages.at(began).Add(-1)
	}
	slot.claim.Release()
	switch {
	case c.inFlight.Used() < busy:
		if c.inFlight.Limit() != 0 {
			c.inFlight.SetLimit(0)
		}
	case answered && c.Delay > 0:
		c.count(began.Add(took), took)
	}
}

// count records an answer, and sets the limit if it ends a period.
func (c *Control) count(now time.Time, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	passed := now.Sub(c.began)
	if passed > 2*c.Delay { // nothing was counted for long
		c.began, c.present, c.last, passed = now, period{}, [periods]period{}, 0
	}
	c.present.answers++
	c.present.latencies += took
	if took > c.Delay/periods {
		c.present.slow++
	}
	if passed <= c.Delay/periods {
		return
	}
	c.present.length = passed
	copy(c.last[1:], c.last[:])
	c.began, c.last[0], c.present = now, c.present, period{}
	c.setLimit(now)
}

func (c *Control) setLimit(now time.Time) {
	if newest := c.last[0]; 2*newest.slow <= newest.answers {
		c.inFlight.SetLimit(0)
		return
	}
	var all period
	for _, p := range c.last {
		all.answers += p.answers
		all.latencies += p.latencies
		all.length += p.length
	}
	oldest := overtakenAfter * max(all.meanLatency(), c.last[0].meanLatency())
	c.inFlight.Excuse(c.inFlight.Used() - c.ages.within(now, oldest))
	c.inFlight.SetLimit(max(alwaysAdmitted+alwaysAdmitted/3, int64(float64(all.answers)*c.Delay.Seconds()/all.length.Seconds())))
}

// ageStep is the resolution of ages.
const ageStep = 25 * time.Millisecond

// ages counts the calls in flight by when they began. It is a ring of 12.8 s, so an older call seems young for a moment in each turn.
type ages [512]atomic.Int32

func (a *ages) at(t time.Time) *atomic.Int32 {
	return &a[uint64(t.UnixNano()/int64(ageStep))%uint64(len(a))]
}

// within returns how many calls have at most about the given age.
func (a *ages) within(now time.Time, age time.Duration) (calls int64) {
	for i := range min(age/ageStep+3, time.Duration(len(a))) {
		calls += int64(a.at(now.Add((1 - i) * ageStep)).Load()) // some may have begun after now
	}
	return calls
}
