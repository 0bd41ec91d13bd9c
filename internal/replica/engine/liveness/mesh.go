package liveness

import (
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// fullMeshNodes is the size of the largest fleet in which all nodes exchange heartbeats.
const fullMeshNodes = 9

// LeftToMesh reports whether a catalog has as many members as that of a large fleet. The Mesh then decides who hears
// its learners.
func LeftToMesh(catalog *consensus.Configuration) bool {
	return len(catalog.Voters)+len(catalog.Learners) >= fullMeshNodes
}

// Fleet is what a node's view of the catalog adds to the configuration of the catalog's group.
type Fleet interface {
	// SubscribedRules returns the cluster version on a subscriber, and 0 on any other node.
	SubscribedRules() uint8
	// BeyondMembers returns all nodes if some of them subscribe. On a subscriber it also returns the voters.
	BeyondMembers() (nodes, voters []ident.NodeID)
}

// A Mesh decides which nodes of a large fleet get heartbeats although they share no group with this one. It belongs to
// the sender of heartbeats, but any goroutine may call FewLinks.
type Mesh struct {
	others, linked []ident.NodeID
	large          bool // not all pairs are linked
	few            atomic.Bool
}

// Update returns the nodes that are linked now and those that were before. catalog and fleet may be nil.
func (m *Mesh) Update(
	self ident.NodeID, catalog *consensus.Configuration, fleet Fleet, allowsFew bool,
) (now, before []ident.NodeID) {
	var nodes, voters []ident.NodeID
	if fleet != nil {
		nodes, voters = fleet.BeyondMembers()
		nodes, voters = slices.Clone(nodes), slices.Clone(voters)
	}
	if catalog != nil && (len(nodes) > 0 || LeftToMesh(catalog)) {
		for _, member := range catalog.All() {
			node := ident.NodeID(member.Node)
			nodes = append(nodes, node)
			if catalog.IsVoter(member.ID) && !slices.Contains(voters, node) {
				voters = append(voters, node)
			}
		}
	}
	slices.Sort(nodes)
	m.others = slices.DeleteFunc(slices.Compact(nodes), func(n ident.NodeID) bool { return n == self })
	m.large = allowsFew && len(voters) >= 3 && len(m.others) >= fullMeshNodes
	m.few.Store(m.large && !slices.Contains(voters, self))
	before, m.linked = m.linked, m.others
	if m.FewLinks() {
		m.linked = voters
	}
	return m.linked, before
}

// FewLinks reports whether this node hears only the catalog's voters and the nodes of its own groups.
func (m *Mesh) FewLinks() bool { return m.few.Load() }

// Others returns all other nodes of a large fleet.
func (m *Mesh) Others() []ident.NodeID { return m.others }

// KnownToAll lowers a cluster version to the one that all subscribers are known to support. fleet may be nil.
func (l *Peers) KnownToAll(version uint8, fleet Fleet, self ident.NodeID) uint8 {
	if fleet == nil {
		return version
	}
	nodes, _ := fleet.BeyondMembers()
	for _, node := range nodes {
		if node != self {
			version = min(version, l.Of(node).Rules)
		}
	}
	return version
}

// FollowRound updates the time after a round, and returns Heartbeat.Agreed.
func (c *Clock) FollowRound(now, wall int64, r *Round, m *Mesh) int64 {
	if m.large && len(r.All) < len(m.others) {
		c.FollowAgreed(now, wall, r, len(m.others))
		return 0
	}
	c.Follow(now, wall, r.Clocks, len(r.All))
	if len(r.All) < fullMeshNodes || m.FewLinks() {
		return 0
	}
	return c.Confirmed(now)
}

// BreakQuorum reports whether a group has no majority without the nodes that are down.
func BreakQuorum(down []ident.NodeID, c *consensus.Configuration) bool {
	return len(down) > 0 && (HalfDown(down, c.Voters) || HalfDown(down, c.Outgoing))
}

// HalfDown reports whether at least half of the voters are on nodes that are down.
func HalfDown(down []ident.NodeID, voters []consensus.Member) bool {
	count := 0
	for i := range voters {
		if slices.Contains(down, ident.NodeID(voters[i].Node)) {
			count++
		}
	}
	return count > 0 && 2*count >= len(voters)
}
