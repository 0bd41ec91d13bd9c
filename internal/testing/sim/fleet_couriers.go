package sim

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Requests between groups must be safe to repeat at any time, since a leader that was deposed may still send them. Crashes and partitions seldom hit the
// right moment. So for a while, couriers are slow, lose answers, and send all their requests again later.

// couriers is the state of that fault.
type couriers struct {
	until   int64
	posted  []posted
	posters map[*process]coordinator.Poster
}

type posted struct {
	to       coordinator.Address
	requests []protocol.Request
}

// upsetCouriers begins the fault, which is over within a minute.
func (f *fleetRun) upsetCouriers() {
	c, long := &f.couriers, pick(f.random, 3*time.Second, 15*time.Second, 25*time.Second)
	c.until = max(c.until, f.now+int64(long))
	f.after(long, func() {
		if m, late := f.anyServing(), c.posted; m != nil {
			c.posted = nil
			m.run(func(p *process, _ *fleet.Node) {
				ctx, cancel := scheduler.WithTimeout(context.Background(), p, 20*time.Second)
				defer cancel()
				for _, again := range late {
					soon, cancel := scheduler.WithTimeout(ctx, p, 2*time.Second)
					c.posters[p].Post(soon, again.to, again.requests...) // nobody waits for the answer
					cancel()
				}
			}, func() {})
		}
	})
}

// poster returns the coordinator.Poster of a process.
func (f *fleetRun) poster(p *process, real coordinator.Poster) coordinator.Poster {
	indexes := real.(coordinator.IndexPoster)
	real = countingPoster{real, f}
	if f.program == nil {
		return real
	}
	if f.couriers.posters == nil {
		f.couriers.posters = make(map[*process]coordinator.Poster)
	}
	f.couriers.posters[p] = real
	return upsetPoster{real, indexes, f, p}
}

type upsetPoster struct {
	coordinator.Poster
	coordinator.IndexPoster
	f *fleetRun
	p *process
}

func (u upsetPoster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	f := u.f
	if f.now >= f.couriers.until {
		return u.Poster.Post(ctx, to, requests...)
	}
	copies := slices.Clone(requests)
	for i := range copies {
		copies[i].Body = bytes.Clone(copies[i].Body)
	}
	f.couriers.posted = append(f.couriers.posted, posted{to, copies})
	if f.chance(30) {
		_ = scheduler.Sleep(ctx, u.p, time.Duration(f.random.Int64N(int64(3*time.Second)))) // if ctx ends, Post says so
	}
	results := u.Poster.Post(ctx, to, requests...)
	if f.chance(10) {
		for i := range results {
			results[i] = group.Result[protocol.Answer]{Err: &group.CallError{Op: "command", Group: to.Name, Outcome: group.Unknown, Err: errLost}}
		}
	}
	return results
}
