package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
)

// switchLeases lets an operator turn the leases of groups on and off, and change their timeouts, until the faults end.
func (w *world) switchLeases() {
	if !w.plan.switchesLeases || w.fleet != nil { // in a fleet, see fleetRun.configure
		return
	}
	r := rand.New(rand.NewPCG(w.plan.Seed, 0x4f1bbcdcbfa53e0b))
	var next func()
	next = func() {
		if w.healing {
			return
		}
		if g := w.anyGroup(); !g.removed && g.leader() != nil {
			leader, c := g.leader(), w.plan.drawLease(r)
			leader.host.Calls.Configure(g.id, c, func(err error) {
				if err == nil && c.LeaseDrift == 0 {
					w.result.Counts["leases turned off"]++
				} else if err == nil {
					w.result.Counts["leases turned on"]++
				}
			})
			leader.busy()
		}
		w.after(time.Duration(r.Int64N(int64(4*w.plan.config.ElectionTimeout))), next)
	}
	w.after(w.plan.config.ElectionTimeout, next)
}

// drawLease returns the plan's configuration with another lease or none, and perhaps with a longer election timeout.
func (p *Plan) drawLease(r *rand.Rand) group.Config {
	c := p.config
	c.ElectionTimeout *= pick[time.Duration](r, 1, 1, 2)
	c.LeaseDrift = pick(r, 0, c.ElectionTimeout/5, c.ElectionTimeout/3)
	return c
}

// checkPromises checks that a leader holds a lease only while a majority has the settings that keep its promise. A member that is not in memory cannot
// vote, and is checked once it is back.
func (g *groupModel) checkPromises() {
	w := g.w
	coreOf := func(n *node) *consensus.Core {
		if !n.up || n.disk.dying || n.host == nil {
			return nil
		}
		return n.host.Core(g.id)
	}
	for _, leader := range w.nodes {
		core := coreOf(leader)
		if core == nil || core.LeaseUntil() <= leader.clock.monotonic(w.now) {
			continue
		}
		voters := core.Configuration().Voters
		keep := len(voters)
		for _, n := range w.nodes {
			other := coreOf(n)
			if other != nil && !other.UsesLeases() && slices.ContainsFunc(voters, func(m consensus.Member) bool { return m.ID == other.ID() }) {
				keep--
			}
		}
		if keep <= len(voters)/2 {
			w.violate(Leased, "group %d: node %d holds a lease, and only %d of %d voters keep a promise", g.id, leader.id, keep, len(voters))
		}
	}
}

// longestTimeout returns the longest election timeout that a group of the plan may have.
func (p *Plan) longestTimeout() time.Duration {
	if p.switchesLeases {
		return 2 * p.config.ElectionTimeout
	}
	return p.config.ElectionTimeout
}
