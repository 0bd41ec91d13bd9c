package router

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/share"
)

const (
	// alwaysAdmitted is how many calls of one group a node may have under way, however slow they are.
	alwaysAdmitted = 1024
	// admissionPeriods is how many periods an Admission's Delay has.
	admissionPeriods = 10
	// probeEvery is how often a call is admitted beyond the limit. If those under way hang, its answer ends the limit.
	probeEvery = 10 * time.Millisecond
)

var errNotAdmitted = fmt.Errorf("the fleet answers more slowly than this node is called: %w", group.ErrOverloaded)

// Admission refuses calls at once while a node gets more of them than the fleet answers. Otherwise the queues of all nodes would grow until
// attempts time out and are repeated, and the fleet would answer less and less.
//
// The node keeps only as many calls under way as the fleet answers in Delay. By Little's law they then take about so long. But calls
// may also be under way because their group or node hangs. So the limit holds only while most answers are slow too, which means that they took more than
// a period.
//
// Groups and tokens share the limit, so that the calls of a slow or busy group keep no others out.
//
// Its methods are safe for concurrent use.
type Admission struct {
	Delay time.Duration // not positive: no call is refused

	underWay share.Bound
	probed   atomic.Int64 // the multiple of probeEvery at the last probe

	mu             sync.Mutex
	began          time.Time // the present period
	answered, slow int
	last           [admissionPeriods]answerCount // the newest first
}

type answerCount struct {
	answers int
	within  time.Duration
}

// Enter admits a call, or returns an error that matches group.ErrOverloaded. Without an error, call Leave when the call has ended.
func (a *Admission) Enter(now time.Time, u share.User) (share.Claim, error) {
	place := a.underWay.For(u)
	if !place.Take(1) {
		// Callers may come out of order, and a clock may be set back by any amount.
		at, last := now.UnixNano()/int64(probeEvery), a.probed.Load()
		if at <= last && at > last-100 || !a.probed.CompareAndSwap(last, at) {
			return place, errNotAdmitted
		}
	}
	return place, nil
}

// Leave ends a call that began at the given time.
func (a *Admission) Leave(place *share.Claim, began time.Time, took time.Duration, answered bool) {
	if place.Release(); a.underWay.Used() < alwaysAdmitted/2 {
		if a.underWay.Limit() != 0 {
			a.underWay.SetLimit(0)
		}
		return
	}
	if !answered || a.Delay <= 0 {
		return
	}
	now, period := began.Add(took), a.Delay/admissionPeriods
	a.mu.Lock()
	defer a.mu.Unlock()
	passed := now.Sub(a.began)
	if passed > 2*a.Delay { // nothing was counted for long
		a.began, a.answered, a.slow, a.last, passed = now, 0, 0, [admissionPeriods]answerCount{}, 0
	}
	if a.answered++; took > period {
		a.slow++
	}
	if passed <= period {
		return
	}
	copy(a.last[1:], a.last[:])
	a.last[0] = answerCount{a.answered, passed}
	limit := int64(0)
	if 2*a.slow > a.answered {
		var all answerCount
		for _, c := range a.last {
			all.answers, all.within = all.answers+c.answers, all.within+c.within
		}
		limit = max(alwaysAdmitted+alwaysAdmitted/3, int64(float64(all.answers)*a.Delay.Seconds()/all.within.Seconds()))
	}
	a.underWay.SetLimit(limit)
	a.began, a.answered, a.slow = now, 0, 0
}
