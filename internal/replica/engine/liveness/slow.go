package liveness

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// Each node compares its vitals with those of its peers, and says in its heartbeats whether it is slow. A slow node hands over its
// leaderships, and the others give it none. It keeps its members and its votes.

// SlowCause says why a node is much slower than its peers. The values are sent to other nodes.
type SlowCause uint8

const (
	NotSlow     SlowCause = iota
	SlowDisk              // the syncs of its log take long
	SlowCPU               // its process often has to wait for a CPU
	SlowNetwork           // most of its links lose or delay packets
)

func (c SlowCause) String() string {
	switch c {
	case SlowDisk:
		return "disk"
	case SlowCPU:
		return "cpu"
	case SlowNetwork:
		return "network"
	}
	return "none"
}

// Slowness is what a node knows of its own speed. The zero value means that it is not slow.
type Slowness struct {
	Cause SlowCause
	// Own and Peers are the delay of this node and the median of its peers, when it was last seen to be slow. They are 0 for SlowNetwork.
	Own, Peers time.Duration
	// WellIn is how much longer the node must stay fast until it leads again. It is 0 while the cause lasts.
	WellIn time.Duration
}

const (
	// A node is slow if its delay is at least slowSync or slowPause, and slowFactor times that of most peers. It stays slow down to
	// half of these.
	slowSync   = 50 * time.Millisecond
	slowPause  = 25 * time.Millisecond
	slowFactor = 4
	// Less work per second than this explains no delay.
	lightWrites = 1 << 20
	lightCPU    = 50 * time.Millisecond

	// slowAfter is longer than vitalsWindow. So a single delay has left the vitals by then, and one that hit all nodes is in those of all.
	slowAfter = vitalsWindow + time.Second
	// wellAfter is how long a slow node must be fast. A node may be fast only because it leads nothing. So if it is slow again
	// within relapseWithin, it waits four times as long, up to maxWellAfter.
	wellAfter     = 30 * time.Second
	maxWellAfter  = 32 * time.Minute
	relapseWithin = 10 * time.Minute
)

// compare says whether a node is much slower than its peers now. already relaxes the test for a node that counts as slow.
func compare(own Vitals, peers []Vitals, already bool) Slowness {
	for _, cause := range [...]SlowCause{SlowDisk, SlowCPU} { // the disk first: its test allows for a wait for a CPU
		delay, least, factor := own.pause, slowPause, time.Duration(slowFactor)
		if cause == SlowDisk {
			delay, least = own.sync, max(slowSync, slowFactor*own.pause) // a sync also seems long if the process waits for a CPU
		}
		if already {
			least, factor = least/2, factor/2
		}
		if delay < least {
			continue
		}
		var delays []time.Duration
		faster, couldDoBetter := 0, false
		for _, p := range peers {
			theirs, asBusy := p.pause, own.cpu < lightCPU || 3*p.cpu >= 2*own.cpu
			if cause == SlowDisk {
				if p.sync == 0 {
					continue
				}
				theirs, asBusy = p.sync, own.written < lightWrites || 3*p.written >= 2*own.written
			}
			if delays = append(delays, theirs); factor*theirs <= delay {
				faster++
				// Without a faster peer that does about as much work, the load may be the cause, and would follow the leadership.
				couldDoBetter = couldDoBetter || asBusy
			}
		}
		most := 2*faster > len(delays)
		staysSlow := already && (most || len(delays) == 0)
		if most && couldDoBetter || staysSlow {
			return Slowness{Cause: cause, Own: delay, Peers: median(delays)}
		}
	}
	return Slowness{}
}

// A verdict follows the results of compare once they have lasted. Times are monotonic.
type verdict struct {
	Slowness
	differs int64         // since when compare has said the opposite, 0 if it agrees
	wait    time.Duration // see wellAfter
	wellAt  int64         // when the node last became well, 0 if it was never slow
}

// after returns the verdict after another result of compare.
func (v verdict) after(now int64, seen Slowness) verdict {
	slow := v.Cause != NotSlow
	if slow == (seen.Cause != NotSlow) {
		v.Slowness, v.differs = seen, 0
		return v
	}
	if v.differs == 0 {
		v.differs = now
	}
	switch lasted := time.Duration(now - v.differs); {
	case slow && lasted < v.wait:
		v.WellIn = v.wait - lasted
	case slow:
		return verdict{wait: v.wait, wellAt: now}
	case lasted < slowAfter:
	case v.wellAt != 0 && now-v.wellAt < int64(relapseWithin):
		return verdict{Slowness: seen, wait: min(4*v.wait, maxWellAfter)}
	default:
		return verdict{Slowness: seen, wait: wellAfter}
	}
	return v
}

// Speed is what a node keeps to judge its own speed.
type Speed struct {
	pause    atomic.Int64 // the longest delay of a tick since the last heartbeat
	slowness atomics.Pointer[Slowness]
	meter    meter // only Judge uses it and the verdict
	verdict  verdict
}

// Paused notes by how many ns a tick is late.
func (s *Speed) Paused(delay int64) { s.pause.Store(max(s.pause.Load(), delay)) }

// Judge measures this node, and compares it with the peers that are up. network is what its links say. One goroutine calls it, with each heartbeat.
func (s *Speed) Judge(sums Totals, peers []Vitals, network Slowness) (Slowness, Vitals) {
	own := s.meter.add(sums, time.Duration(s.pause.Swap(0)))
	s.verdict = s.verdict.after(sums.At, cmp.Or(compare(own, peers, s.verdict.Cause != NotSlow), network))
	is := s.verdict.Slowness
	atomics.Store(&s.slowness, &is)
	return is, own
}

// Slowness returns the last verdict.
func (s *Speed) Slowness() Slowness { return *cmp.Or(atomics.Load(&s.slowness), &Slowness{}) }
