package liveness

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// fullMeshNodes is the size of the largest fleet in which all nodes exchange heartbeats.
const fullMeshNodes = 9

func nodesIn(catalog *consensus.Configuration) int {
	return len(catalog.Voters) + len(catalog.Learners)
}

// ExceedsFullMesh reports whether a catalog is so large that its learners should hear only its voters.
func ExceedsFullMesh(catalog *consensus.Configuration) bool {
	return len(catalog.Voters) >= 3 && nodesIn(catalog) > fullMeshNodes
}

// FollowRound updates the time after a round, and returns Heartbeat.Agreed. catalog is nil if all nodes exchange
// heartbeats. fewLinks says that this node is one of its learners.
func (c *Clock) FollowRound(now, wall int64, r *Round, catalog *consensus.Configuration, fewLinks bool) int64 {
	if catalog != nil && len(r.All) < nodesIn(catalog)-1 {
		c.FollowAgreed(now, wall, r, nodesIn(catalog)-1)
		return 0
	}
	c.Follow(now, wall, r.Clocks, len(r.All))
	if len(r.All) < fullMeshNodes || fewLinks {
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
