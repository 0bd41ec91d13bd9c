package placement

import (
	"cmp"
	"slices"
)

// Usage is what a group needs of its nodes, or the sum of that on one node.
type Usage struct {
	Bytes int64   // of each member
	Calls float64 // commands and queries each second; they count at the leader
}

// Or returns u, with the values of typical in place of those that are 0.
func (u Usage) Or(typical Usage) Usage {
	return Usage{cmp.Or(u.Bytes, typical.Bytes), cmp.Or(u.Calls, typical.Calls)}
}

// resource is one field of Usage.
type resource int

const (
	bytes resource = iota
	calls
	resources
)

func (u Usage) of(r resource) float64 {
	if r == bytes {
		return float64(u.Bytes)
	}
	return u.Calls
}

// demand is what all groups need of a resource. A group is heavy if its Usage has a value for the resource, and otherwise light.
type demand struct {
	typical   float64 // of a light group
	uneven    bool    // there are heavy groups. Without them, only the numbers of members and leaders count
	lightMove bool    // light groups make way for heavy ones
	tolerance float64
	maxQuota  float64
}

// share is a node's part of a demand.
type share struct {
	*demand
	count *load   // its members or leaders
	heavy float64 // how many of them are heavy
	extra float64 // what those need beyond a typical one
	quota float64
}

func (s *share) have() float64 { return s.extra + s.typical*float64(s.count.Have) }

// ratioWith returns how many times its quota the node has if it gets more.
func (s *share) ratioWith(more float64) float64 { return (s.have() + more) / max(s.quota, smallest) }

func (n *node) usage() Usage { return Usage{int64(n.shares[bytes].have()), n.shares[calls].have()} }

func (g *group) heavy(r resource) bool { return g.Usage.of(r) > 0 }

// need returns what a group needs of a node.
func (n *node) need(g *group, r resource) float64 { return cmp.Or(g.Usage.of(r), n.shares[r].typical) }

// extra returns how much more that is than a light group needs.
func (n *node) extra(g *group, r resource) float64 { return n.need(g, r) - n.shares[r].typical }

// charge counts a member or a leadership that a node gets (times is 1) or loses (-1).
func (n *node) charge(g *group, r resource, times float64) {
	if !g.heavy(r) {
		return
	}
	n.shares[r].heavy += times
	n.shares[r].extra += times * n.extra(g, r)
	if r == bytes && !g.storedOn(n) {
		n.stored += times * n.extra(g, r)
	}
}

// storedOn reports whether a node has the group's data before the plan, or is getting it.
func (g *group) storedOn(n *node) bool {
	return slices.Contains(g.Members, n.ID) || slices.Contains(g.Voters, n.ID)
}

// enterUsage notes a heavy group, and the disks that have it.
func (m *model) enterUsage(g *group) {
	for r := range resources {
		m.demands[r].uneven = m.demands[r].uneven || g.heavy(r)
	}
	if !g.heavy(bytes) {
		return
	}
	for _, id := range uniqueSorted(slices.Concat(g.Members, g.Voters)) {
		if n := m.byID[id]; n != nil {
			n.stored += n.extra(g, bytes)
		}
	}
}

// Light groups make way only if that is worth their moves: together they need at least minLightPart of the resource, and at most
// maxLightMoves of them fill a node's quota.
const (
	minLightPart  = 0.05
	maxLightMoves = 10_000
)

// setShares divides what the nodes have of a resource among them. Bytes follow the quotas of members, and so the zones. Calls follow the weights.
func (m *model) setShares(r resource) {
	weight := func(n *node) float64 {
		if r == bytes || n.members.Quota == 0 {
			return n.members.Quota
		}
		return n.weight()
	}
	d := &m.demands[r]
	if !d.uneven {
		return
	}
	var total, light, weights float64
	for _, n := range m.nodes {
		s := &n.shares[r]
		total, light, weights = total+s.have(), light+float64(s.count.Have)-s.heavy, weights+weight(n)
	}
	d.maxQuota = smallest
	for _, n := range m.nodes {
		n.shares[r].quota = total * weight(n) / max(weights, smallest)
		d.maxQuota = max(d.maxQuota, n.shares[r].quota)
	}
	d.lightMove = light*d.typical >= minLightPart*total && d.typical*maxLightMoves >= d.maxQuota
}

// maxOverload is the largest result of overload.
const maxOverload = 1<<12 - 1

// overload returns by how many percent a node is above its quota if it gets a group, 0 if that does not matter. It allows less than
// the bound at which a node gives groups away, so a move for even numbers causes no move for bytes or calls.
func (n *node) overload(g *group, r resource) int {
	s := &n.shares[r]
	if !g.heavy(r) && !s.lightMove {
		return 0
	}
	if over := s.ratioWith(n.need(g, r)) - 1; over > s.tolerance/2 {
		return int(min(1+100*over, maxOverload))
	}
	return 0
}

// onlyNumbersCount reports whether neither bytes nor disks keep the numbers of members uneven. Otherwise a long search for moves that
// even them out would fail in every plan.
func (m *model) onlyNumbersCount() bool {
	return !m.demands[bytes].uneven && !slices.ContainsFunc(m.nodes, func(n *node) bool { return n.level() > ample })
}

// mayEven reports whether a member may move to even out the numbers of members.
func (m *model) mayEven(g *group, from, to *node) bool {
	return m.mayMove(g, from, to) && to.overload(g, bytes) == 0 && !(g.heavy(calls) && g.leader == from) && !g.upsetsHome(from, to)
}

// mayEvenLead reports whether a member may become the leader to even out the numbers of leaders.
func (g *group) mayEvenLead(to *node) bool {
	return g.mayLead(to) && to.overload(g, calls) == 0 && !g.forLoad && !(g.heavy(calls) && g.InCooldown)
}
