package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// longAwake is a time until sleep that is so long that quiet followers do not soon ask for their leader by themselves.
const longAwake = 12 * time.Second

// mostlyQuiet gives groups the settings with which they need no heartbeats between calls.
func (p *Plan) mostlyQuiet() {
	r, c := rand.New(rand.NewPCG(p.Seed, 0x2d358dccaa6c78a5)), &p.config
	p.Faults, c.ElectionTimeout = p.Faults|Sleep, max(c.ElectionTimeout, time.Second)
	if p.Seed < 1000 { // planted bugs are found by the first seeds, so those stay as they are
		p.Faults, p.hot, c.LeaseDrift = p.Faults&^Lease, p.hot&^Lease, 0
	} else if p.Faults&(Lease|Drift) == Lease|Drift {
		c.LeaseDrift = c.ElectionTimeout / 5
	}
	c.SleepAfter = pick(r, time.Second, 2*time.Second, 5*time.Second, longAwake, longAwake)
}

const quietDisturbances = 5

// tryQuiet disturbs a quiet group that nobody calls. It must mend itself long before it would sleep.
func (g *groupModel) tryQuiet(disturbance int) {
	w := g.w
	wait := func(d time.Duration) { w.runUntil(w.now+int64(d), never) }
	leader := g.leader()
	if leader == nil || len(g.configs[len(g.configs)-1].config.Voters) < 3 {
		return
	}
	write := func() {
		leader.host.Calls.Register(g.id, func(uint64, error) {})
		leader.busy()
	}
	write()
	wait(time.Second)
	if core := leader.host.Core(g.id); core == nil || core.Role() != consensus.Leader || !core.Quiet() {
		return
	}
	if slices.ContainsFunc(g.replicas, func(r *replica) bool { return !r.removed && r.node.host != nil && r.node.host.Core(g.id) == nil }) {
		return // followers that have stayed unloaded elect a leader only when they are called
	}
	w.result.Counts["quiet groups disturbed"]++
	term, follower, patience := g.newest, g.another(leader), time.Second+8*w.plan.longestTimeout()
	what, mended := "", func() bool { return g.newest > term }
	switch disturbance {
	case 0:
		what = "its leader was cut off"
		w.cutOffFor(leader, patience)
	case 1:
		what = "its leader restarted"
		leader.crash()
		leader.start()
		// The former leader would campaign. It is only the followers that are tried.
		w.net.silenced = leader
	case 2:
		what = "its leader heard nobody"
		for _, n := range w.nodes {
			if n != leader { // not all at once
				later := time.Duration(w.random.Int64N(int64(500 * time.Millisecond)))
				w.after(later, func() { w.cutFor([][2]ident.NodeID{{n.id, leader.id}}, patience-later) })
			}
		}
	case 3:
		what = "a follower missed an entry"
		w.cutFor([][2]ident.NodeID{{leader.id, follower.id}}, 400*time.Millisecond)
		before := g.committed
		write()
		wait(399 * time.Millisecond)
		if core := leader.host.Core(g.id); core != nil && core.Quiet() && g.committed > before && !g.has(follower) {
			w.unhealed("group %d: its leader is quiet, and node %d lacks entries: %s", g.id, follower.id, w.describeGroups())
		}
		mended = func() bool { return g.has(follower) }
	case 4:
		what = "a follower missed the news of a commit"
		before := leader.host.Core(g.id).LastIndex()
		write()
		w.runUntil(w.now+int64(time.Second), func() bool {
			core := follower.host.Core(g.id)
			return core != nil && core.LastIndex() > before
		})
		w.cutFor([][2]ident.NodeID{{leader.id, follower.id}}, 400*time.Millisecond) // its answer still arrives
		wait(399 * time.Millisecond)
		// To wait would not show it: the next entry that asks for checksums takes the commit along.
		if core := follower.host.Core(g.id); core != nil && core.Quiet() && core.Commit() < min(core.LastIndex(), g.committed) {
			w.unhealed("group %d: node %d is quiet, and has missed a commit: %s", g.id, follower.id, w.describeGroups())
		}
		mended = func() bool { return g.has(follower) }
	}
	end := w.now + int64(patience)
	if !w.runUntil(end, mended) {
		w.unhealed("group %d was quiet, and did nothing after %s: %s", g.id, what, w.describeGroups())
	}
	w.net.silenced = nil
	w.runUntil(end, func() bool { return len(w.net.cut) == 0 })
}

// has reports whether a node has applied all that is committed.
func (g *groupModel) has(n *node) bool {
	index, _, _ := n.host.Calls.Applied(g.id)
	return index >= g.committed
}
