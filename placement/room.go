package placement

import (
	"cmp"
	"slices"
)

// Disk says how many bytes of members fit on a node. The zero value has room for everything.
type Disk struct {
	// Space is what is free, plus the bytes of the members that are there.
	Space int64
	// Reserve should stay free. With less, the node gives members away.
	Reserve int64
}

// level says how full a disk is.
type level int

const (
	ample     level = iota
	tight           // less than one and a half reserves are free: it gets only members that no other node can take
	filling         // less than the reserve: it also gives members away
	exhausted       // less than a quarter of the reserve: it gets no members
)

func (d Disk) levelWith(used float64) level {
	switch free, reserve := float64(d.Space)-used, float64(d.Reserve); {
	case d == Disk{} || free >= 1.5*reserve:
		return ample
	case free >= reserve:
		return tight
	case free >= reserve/4:
		return filling
	}
	return exhausted
}

// level returns how full a node is when the plan has been carried out.
func (n *node) level() level { return n.Disk.levelWith(n.shares[bytes].have()) }

// growth is the factor by which a group may be larger than its Usage when it arrives.
const growth = 1.125

// levelFor returns how full a node is if it gets a member. Heavy members that leave it still count, because they may leave later.
func (n *node) levelFor(g *group) level {
	if n.Disk == (Disk{}) {
		return ample
	}
	return n.Disk.levelWith(n.stored + n.shares[bytes].typical*float64(n.members.Have) + growth*n.need(g, bytes))
}

// roomToMove reports whether a node has room for a member that could stay where it is. Light ones also move between disks that are
// equally full: nodes may share one.
func (g *group) roomToMove(from, to *node) bool {
	l := to.levelFor(g)
	return l == ample || !g.heavy(bytes) && l < exhausted && l <= from.level()
}

// lacksRoom reports whether a node could take a member if it had room.
func (m *model) lacksRoom(g *group) bool {
	return slices.ContainsFunc(m.nodes, func(n *node) bool {
		return n.getsMembers() && g.class.has(n) && !g.has(n) && n.levelFor(g) == exhausted
	})
}

// makeRoom moves members away from the disks that fill up: the smallest one that is enough, or else the largest ones.
func (m *model) makeRoom() {
	for _, n := range m.nodes {
		if n.State != Active || n.level() < filling {
			continue
		}
		lacks := n.shares[bytes].have() + float64(n.Disk.Reserve-n.Disk.Space)
		for _, g := range slices.SortedFunc(slices.Values(n.hosted), func(a, b *group) int {
			x, y := n.need(a, bytes), n.need(b, bytes)
			if min(x, y) < lacks {
				x, y = y, x
			}
			return cmp.Or(cmp.Compare(x, y), cmp.Compare(a.score(n), b.score(n)))
		}) {
			if n.level() < filling {
				break
			}
			var best choice
			for _, to := range m.nodes {
				if to.getsMembers() && to.levelFor(g) == ample && m.mayMove(g, n, to) {
					m.consider(&best, g, to, to.overload(g, bytes)<<2|to.members.fill())
				}
			}
			if best.node != nil {
				g.remove(n)
				g.add(best.node)
				g.because(Room)
			}
		}
	}
}
