package placement

import (
	"math"

	"github.com/cespare/xxhash/v2"
	"github.com/dgryski/go-rendezvous"
)

// anyZone is the value of maxInZone with which nextMember excludes no zone.
const anyZone = math.MaxInt

// nextMember returns the node that should get the next member of a group, nil if there is
// none. It excludes zones that have more than maxInZone of the group's members. It chooses
//
//  1. the zone that has the fewest members of the group, or with Policy.MaxPerZone any
//     zone below that limit;
//  2. in this zone a node with the required labels and with room, if possible below its quotas of bytes and members, almost empty nodes first;
//  3. of several such nodes the one that rendezvous hashing ranks first for the group.
//
// With copysets, the second step also prefers the partners of the group's members, see copysetOrder.
func (m *model) nextMember(g *group, maxInZone int) *node {
	var best choice
	for _, z := range m.zones {
		inZone := g.inZone(z)
		if inZone > maxInZone {
			continue
		}
		order := inZone
		if limit := m.policy.MaxPerZone; limit > 0 {
			order = max(0, inZone+1-limit)
		}
		for _, n := range z.active {
			if !g.has(n) && g.class.has(n) {
				if l := n.levelFor(g); l < exhausted {
					suits := int64(order<<14 | int(l)<<12 | n.overload(g, bytes))
					m.considerWide(&best, g, n, (suits<<copysetBits|m.fillOrder(g, n))<<8|int64(inZone))
				}
			}
		}
	}
	return best.node
}

// fillOrder orders nodes that suit a new member equally well. The result is below 1<<copysetBits.
func (m *model) fillOrder(g *group, n *node) int64 {
	switch {
	case !m.copysets:
		return int64(n.members.fill())
	case m.partial: // groups that are placed at the same time must not all choose the emptiest node
		return int64(g.copysetOrder(n, n.members.fill()))
	}
	return int64(g.copysetOrder(n, int(64*n.members.Ratio())))
}

// nextLeader returns the node that should be the preferred leader of a group: the active member
// with the fewest leaders for its quota, if it can take the calls. Nodes that keep their members but get no new ones lead
// only if no active member can. The result is nil if no member may lead.
func (m *model) nextLeader(g *group) *node {
	var best choice
	for _, n := range g.members {
		switch {
		case !g.mayLead(n):
		case n.getsMembers() && n.overload(g, calls) > 0:
			m.consider(&best, g, n, math.MaxInt-2-maxOverload+n.overload(g, calls))
		case n.getsMembers():
			m.consider(&best, g, n, int(n.leaders.Ratio()/smallest))
		case n.State == Joining:
			m.consider(&best, g, n, math.MaxInt)
		case n.State.keepsMembers():
			m.consider(&best, g, n, math.MaxInt-1)
		}
	}
	return best.node
}

// choice is the best node so far, and its sort key: the lowest order wins.
type choice struct {
	node  *node
	order int64
}

// consider takes n if it comes before the best node so far.
func (m *model) consider(best *choice, g *group, n *node, order int) {
	m.considerWide(best, g, n, int64(order))
}

// considerWide is consider for an order that needs more than 32 bits.
func (m *model) considerWide(best *choice, g *group, n *node, order int64) {
	if best.node == nil || order < best.order || order == best.order && m.prefers(g, n, best.node) {
		*best = choice{n, order}
	}
}

// libraryPrefers reports whether rendezvous hashing ranks a before b for a group.
func libraryPrefers(g *group, a, b *node) bool {
	first := a.ID.String()
	return rendezvous.New([]string{first, b.ID.String()}, xxhash.Sum64String).Lookup(g.Name) == first
}

// scorePrefers returns the same result as libraryPrefers, but from cached hashes. The library hashes
// all names again in each call, which takes too long for a plan of many groups.
func scorePrefers(g *group, a, b *node) bool { return g.score(a) > g.score(b) }

// score is the function by which the library ranks nodes (xorshift*).
func (g *group) score(n *node) uint64 {
	x := g.hash ^ n.hash
	x ^= x >> 12
	x ^= x << 25
	x ^= x >> 27
	return x * 2685821657736338717
}
