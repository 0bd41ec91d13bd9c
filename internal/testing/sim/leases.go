package sim

import (
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// attackLease creates a situation in which a leader must not use its lease any more.
// Clients who ask it meanwhile must not get stale answers.
func (w *world) attackLease() {
	if len(w.groups) == 0 {
		return // the fleet does not exist yet
	}
	g := w.anyGroup()
	leader := g.leader()
	if g.removed || leader == nil {
		return
	}
	w.result.Counts["attacked lease"]++
	if core := leader.host.Core(g.id); core != nil && core.Quiet() && core.LeaseUntil() > leader.clock.monotonic(w.now) {
		w.result.Counts["attacked lease of a quiet leader"]++
	}
	timeout := w.plan.config.ElectionTimeout
	switch w.random.IntN(5) {
	case 0:
		w.cutOff(leader)
	case 1:
		// The leader is paused and isolated. When it resumes, it has missed everything.
		long := timeout + time.Duration(w.random.Int64N(int64(2*timeout)))
		leader.pausedUntil = max(leader.pausedUntil, w.now+int64(long))
		w.cutOffFor(leader, long+timeout)
	case 2:
		w.forgetPromises(g, leader)
	case 3:
		// Answers to the leader are late, and then it is isolated.
		late := time.Duration(w.random.Int64N(int64(timeout)))
		for _, n := range w.nodes {
			if n != leader {
				w.slowLink(n, leader, late, 4*timeout)
			}
		}
		w.at(w.now+int64(timeout+time.Duration(w.about(timeout))), leader, func() {
			for _, n := range w.nodes {
				if n != leader && !w.healing {
					w.cutFor([][2]ident.NodeID{{leader.id, n.id}}, 3*timeout)
				}
			}
		})
	case 4:
		// Messages between the leader and the target of a transfer are late.
		if to := g.another(leader); to != nil {
			late := timeout/30 + time.Duration(w.random.Int64N(int64(timeout/4)))
			w.slowLink(leader, to, late, 2*timeout)
			w.slowLink(to, leader, late, 2*timeout)
			leader.host.Lifecycle.Transfer(g.id, to.id, func(error) {})
			leader.busy()
		}
	}
}

// forgetPromises has a member campaign that does not hear the leader, while those that do
// hear it restart.
func (w *world) forgetPromises(g *groupModel, leader *node) {
	alone := g.another(leader)
	if alone == nil {
		return
	}
	timeout := w.plan.config.ElectionTimeout
	w.cutFor([][2]ident.NodeID{{leader.id, alone.id}}, 5*timeout)
	c := &g.configs[len(g.configs)-1].config
	for _, s := range g.replicas {
		n := s.node
		if s.removed || n == leader || n == alone || !c.IsVoter(consensus.MemberID(s.member)) {
			continue
		}
		for i := range 4 {
			at := timeout + time.Duration(i)*timeout + time.Duration(w.random.Int64N(int64(timeout)))
			w.after(at, func() {
				if !n.up || !alone.up || alone.host == nil || w.healing {
					return
				}
				n.crash()
				n.start()
				w.at(w.now+w.random.Int64N(int64(tick)), alone, func() {
					if alone.host == nil {
						return
					}
					alone.host.Lifecycle.Campaign(g.id)
					alone.busy()
				})
			})
		}
	}
}

// slowLink delays messages from one node to another for a while.
func (w *world) slowLink(from, to *node, by, long time.Duration) {
	link := [2]ident.NodeID{from.id, to.id}
	w.net.slow[link] = by
	w.after(long, func() { delete(w.net.slow, link) })
}
