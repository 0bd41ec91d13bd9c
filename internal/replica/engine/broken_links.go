package engine

import (
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// A leader that cannot reach one of its members still has a majority, but that member falls behind, and the group would not survive another failure.
// So it hands over to a voter that reaches all members, and the planner leaves the leadership there until the link has been whole for a while.

// Links returns the state of the network between this node and its peers.
func (h *Health) Links() *links.View { return h.links.View() }

// checkLinks judges the links, and logs when one begins or ceases to be avoided.
func (h *Health) checkLinks(now int64, round *liveness.Round) {
	before := h.Links()
	if !h.config.Manual && len(round.All) > 0 && h.waits.Grew() {
		h.links.NoteBusy(now)
	}
	h.links.Check(now, round.All, round.Down)
	if !before.AvoidsAny(h.node) && !h.Links().AvoidsAny(h.node) {
		return
	}
	for _, l := range h.Links().All() {
		if was, _ := before.To(l.Node); l.Avoided && !was.Avoided {
			h.log.Warn("the link to a node is broken, so calls go through another node and leaders move away", "peer", l.Node, "relay", l.Relay, "lossy", l.Lossy)
		} else if was.Avoided && !l.Avoided {
			h.log.Info("the link to a node is used again", "peer", l.Node)
		}
	}
}

// networkSlowness says whether the network makes this node slow.
func (h *Health) networkSlowness() (s liveness.Slowness) {
	if h.Links().IsOutlier() {
		s.Cause = liveness.SlowNetwork
	}
	return s
}

// ReachesAll reports whether a node has no avoided link to any member of a group.
func (h *Health) ReachesAll(node ident.NodeID, c *consensus.Configuration) bool {
	v := h.Links()
	cut := func(m consensus.Member) bool { return v.Avoids(node, ident.NodeID(m.Node)) }
	return !v.AvoidsAny(node) || !slices.ContainsFunc(c.Voters, cut) && !slices.ContainsFunc(c.Learners, cut)
}

// leaveBrokenLinks transfers the leaderships of the groups in which this node does not reach all members. A group that sleeps moves after its next call.
func (h *Lifecycle) leaveBrokenLinks() {
	if !h.health.Links().AvoidsAny(h.node) {
		return
	}
	able := h.successors(false)
	h.transferSome(h.eachAwakeLeader, func(m *member) bool {
		config := m.core.Configuration()
		if h.health.ReachesAll(h.node, config) {
			return false
		}
		better := maps.Clone(able)
		maps.DeleteFunc(better, func(n ident.NodeID, _ bool) bool { return !h.health.ReachesAll(n, config) })
		return m.handover.LeaveSlowNode(m.core, better, m.builds(), h.exec.Monotonic())
	})
}
