package functions

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// The terms of the limits that DESIGN.md states under "Progress".
const (
	tripsPerCall   = 6
	tripsPerOp     = 6
	tripsPerCheck  = 2
	runsOfFunction = 3
	spareTrips     = 30                     // to create or wake an object, and to find its leader
	spareTime      = 150 * time.Millisecond // for ticks and short backoffs, which do not shrink with the round trip
)

// size returns the round trips that one run of a call may take if it waits for nobody.
func (c call) size() int {
	size := tripsPerCall
	for _, o := range c.ops {
		size += tripsPerOp + len(o.Insert)
	}
	return size
}

// cost returns the round trips that all runs of a call may take.
func (c call) cost() int {
	if c.kind == function {
		return runsOfFunction * c.size()
	}
	return c.size()
}

// echoes reports whether a call returns the time. A new object keeps no record of a trial, so such a function runs
// again even if it is alone.
func (c call) echoes() bool {
	return slices.ContainsFunc(c.ops, func(o op) bool { return o.Echo })
}

func (r *runner) limit(trips int) time.Duration {
	return spareTime + time.Duration(spareTrips+trips)*r.RoundTrip
}

// secondCheck counts the functions that check their objects twice. Balancing may move a leadership, and the new leader
// has no record of what the function has read. A case may have one.
var secondCheck = driver.Allowance{Reason: "Atomically checks again after a change of leader", Burst: 6}

func (r *runner) checkProgress() {
	r.checkStalls()
	for _, rec := range r.records {
		trips := rec.size()
		if ahead := r.costAhead(rec); ahead > 0 || rec.echoes() {
			trips = rec.cost() + ahead
		}
		if r.subscribes { // the caller's node may have to ask a holder where each object is
			trips += len(rec.ops)
		}
		mayCheckAgain := rec.kind == function && rec.sawElection && r.Allowed[secondCheck] == 0
		switch took, limit := time.Duration(rec.to-rec.from), r.limit(trips); {
		case took <= limit:
		case mayCheckAgain && took <= r.limit(trips+tripsPerCheck*len(rec.ops)):
			r.Allow(secondCheck)
		default:
			r.Fail("a call takes too long", "%v, or %d round trips, where the limit is %v:\n    %v",
				took, took/r.RoundTrip, limit, rec)
		}
	}
}

// costAhead adds up the largest call that each other caller has had in flight beside a call. If all their calls
// counted, a call that starves would raise its own limit.
func (r *runner) costAhead(rec *record) (total int) {
	largest := make([]int, len(r.round.callers)+1)
	for _, other := range r.records {
		if other != rec && other.from < rec.to && other.to > rec.from {
			largest[other.caller] = max(largest[other.caller], other.cost())
		}
	}
	for _, cost := range largest {
		total += cost
	}
	return total
}

// hiddenRerun counts the silences that span several runs of listed steps. A case may have one.
var hiddenRerun = driver.Allowance{Reason: "Transact is silent for several runs", Burst: 6}

// hiddenRuns returns how often listed steps run if they are alone and need a function.
func (c call) hiddenRuns() int {
	if c.echoes() {
		return 3
	}
	return 2
}

// mayRunAsFunction reports whether the caller's node may run listed steps as a function, whose answers nobody sees.
func (c call) mayRunAsFunction() bool {
	isFreed := func(k key) bool {
		return slices.ContainsFunc(c.ops, func(o op) bool { return o.End || slices.Contains(o.Delete, k) })
	}
	return c.kind == transaction && slices.ContainsFunc(c.ops, func(o op) bool {
		return len(o.Insert) > 0 && o.Swallow || slices.ContainsFunc(o.Insert, isFreed)
	})
}

// checkStalls fails if calls are in flight, and none of them gets an answer for too long. This limit does not grow
// with the number of callers.
func (r *runner) checkStalls() {
	times := slices.Clone(r.answered)
	for _, rec := range r.records {
		times = append(times, rec.from, rec.to)
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		from, to := times[i-1], times[i]
		var waiting []int
		largest, hidden := 0, 0
		for _, rec := range r.records {
			if rec.from <= from && rec.to >= to {
				waiting, largest = append(waiting, rec.id), max(largest, rec.size())
				if rec.mayRunAsFunction() {
					hidden = max(hidden, rec.hiddenRuns()*rec.size())
				}
			}
		}
		switch limit, took := r.limit(largest), time.Duration(to-from); {
		case waiting == nil || took <= limit:
		case took <= r.limit(hidden) && r.Allowed[hiddenRerun] == 0:
			r.Allow(hiddenRerun)
		default:
			r.Fail("all calls stall", "the calls %v get no answer from %s to %s ms, where the limit is %v",
				waiting, clock(from), clock(to), limit)
		}
	}
}
