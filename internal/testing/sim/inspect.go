package sim

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// view is the last known state of a member's core, to compare it with the next one.
type view struct {
	core                  *consensus.Core
	role                  consensus.Role
	term, commit, applied uint64
	config                *consensus.Configuration
	configIndex           uint64
	lease                 int64
}

// inspect checks the cores of a node after an event loop has run.
func (n *node) inspect() {
	w := n.w
	if err := n.host.CheckQueues(); err != nil {
		w.violate(Bounded, "node %d: %v", n.id, err)
	}
	for _, g := range w.groups {
		if g.removed {
			continue
		}
		core := n.host.Core(g.id)
		if core == nil {
			continue
		}
		if err := core.Check(); err != nil {
			w.violate(Within, "node %d, group %d: %v", n.id, g.id, err)
		}
		for len(n.views) <= g.ordinal {
			n.views = append(n.views, view{})
		}
		before := &n.views[g.ordinal]
		after := view{
			core: core, role: core.Role(), term: core.Term(), commit: core.Commit(), applied: core.AppliedIndex(),
			config: core.Configuration(), configIndex: core.ConfigIndex(), lease: core.LeaseUntil(),
		}
		if before.core == core {
			n.compare(g, before, &after)
		}
		if core.UsesLeases() && core.Quiet() && n.rules == feature.Release5-1 {
			w.violate(Leased, "group %d: node %d is quiet under rules that need heartbeats for a lease", g.id, n.id)
		}
		if after.lease > 0 && after.term < g.newest {
			g.checkLease(n, core)
		}
		if w.plan.switchesLeases {
			g.checkPromises()
		}
		*before = after
	}
}

// compare checks how a core has changed.
func (n *node) compare(g *groupModel, before, after *view) {
	w := n.w
	if after.term < before.term || after.commit < before.commit || after.applied < before.applied {
		w.violate(Forward, "node %d, group %d: term %d, commit %d, applied %d after %d, %d, %d", n.id, g.id,
			after.term, after.commit, after.applied, before.term, before.commit, before.applied)
	}
	if after.commit > before.commit {
		g.commitTo(after.commit, n)
		if term, ok := after.core.TermOf(after.commit); ok && after.commit <= g.committed && term != g.at(after.commit).term {
			w.violate(Agreement, "group %d: node %d takes entry %d of term %d for committed, committed is one of term %d", g.id, n.id,
				after.commit, term, g.at(after.commit).term)
		}
	}
	if after.role != consensus.Leader || before.role != consensus.Leader || after.term != before.term {
		return
	}
	if after.commit > before.commit && after.commit <= g.committed && !g.committedBy(before, after) {
		w.violate(Durable, "group %d: node %d leads term %d and commits %d by %v of index %d; on disks: %s", g.id, n.id, after.term,
			after.commit, before.config, before.configIndex, g.onDisks())
	}
	if after.commit > before.commit && after.core.LeaseIndex() == 0 {
		w.violate(Durable, "group %d: node %d leads term %d and commits %d, of an earlier term, by counting", g.id, n.id, after.term, after.commit)
	}
	// No heartbeat has been answered since the configuration changed.
	if after.configIndex != before.configIndex && after.lease != 0 && after.lease == before.lease && len(after.config.Voters) > 1 {
		w.violate(Leased, "group %d: node %d keeps its lease of configuration %v under %v", g.id, n.id, before.config, after.config)
	}
}

// committedBy reports whether the entry that a leader has committed is on the disks of a
// quorum. The quorum may be of any configuration that the leader used during the step.
func (g *groupModel) committedBy(before, after *view) bool {
	chain := g.at(after.commit).chain
	for at, c := after.configIndex, after.config; at > before.configIndex; {
		if g.majorities(c, after.commit, chain) {
			return true
		}
		c, at = after.core.ConfigurationAt(at - 1)
	}
	return g.majorities(before.config, after.commit, chain)
}

// elected checks that a new leader has the votes of a quorum, and that no earlier leader
// holds a lease. The first term needs no votes, see leadsFirst.
func (g *groupModel) elected(by *node, id ident.MemberID, term uint64) {
	w := g.w
	if by.host == nil {
		return // it is still opening
	}
	if core := by.host.Core(g.id); term > 1 && core != nil && core.Role() == consensus.Leader && core.Term() == term {
		c := core.Configuration()
		if !g.voted(c.Voters, id, term) || len(c.Outgoing) > 0 && !g.voted(c.Outgoing, id, term) {
			w.violate(Elected, "group %d: member %d leads term %d without the votes of a quorum of %v", g.id, id, term, c)
		}
	}
	for _, n := range w.nodes {
		if n == by || !n.up || n.disk.dying || n.host == nil {
			continue
		}
		if core := n.host.Core(g.id); core != nil && core.Role() == consensus.Leader && core.Term() < term {
			g.checkLease(n, core)
		}
	}
}

// voted reports whether a majority voted for a member in a term.
func (g *groupModel) voted(half []consensus.Member, id ident.MemberID, term uint64) bool {
	yes := 0
	for i := range half {
		if g.votes[vote{ident.MemberID(half[i].ID), term}] == uint64(id) {
			yes++
		}
	}
	return yes > len(half)/2
}

// checkLease checks that only the newest leader holds a lease.
func (g *groupModel) checkLease(n *node, core *consensus.Core) {
	if until, now := core.LeaseUntil(), n.clock.monotonic(g.w.now); until > now {
		g.w.violate(Leased, "group %d: node %d, which leads term %d, holds a lease for %d ns more, term %d has a leader", g.id, n.id, core.Term(), until-now, g.newest)
	}
}
