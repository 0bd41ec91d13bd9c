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
	// Floor must stay free when a member of an existing group has arrived, so that tables on disk can still grow. With less, the node gives
	// members away too. If it is 0, a quarter of the Reserve must stay free. Tables stop growing at four fifths of it, and repairs may come
	// closer to that limit, see TakesRepair.
	Floor int64 `json:",omitempty"`
}

// Takes reports whether a plan may add a member to a disk whose members have used bytes. The member has size bytes, and may still grow a little.
func (d Disk) Takes(used, size int64) bool {
	return d.levelWith(float64(used)+growth*float64(size)) < exhausted
}

// TakesRepair is like Takes for a group that has fewer replicas than it should. The member counts without growth, and must leave an eighth more
// free than the limit at which tables stop growing. A member of at most 1/1,024 of that limit is refused only if tables still grow and it would
// leave them less than 1/32 of the limit. In both cases, a quarter of the Reserve must stay free.
func (d Disk) TakesRepair(used, size int64) bool {
	return d.Takes(used, size) || d.fitsRepair(float64(used), float64(size))
}

// fitsRepair repeats the rule by which the row store admits a copy. A test of the planner compares the two.
func (d Disk) fitsRepair(used, size float64) bool {
	limit, free := float64(d.Floor)*4/5, float64(d.Space)-used-size
	switch {
	case d.Floor == 0 || free < float64(d.Reserve)/4:
		return false
	case size <= limit/1024:
		return free+size < limit || free >= limit*33/32
	}
	return free >= limit*9/8
}

// level says how full a disk is.
type level int

const (
	ample     level = iota
	tight           // less than one and a half reserves are free: it gets only members that no other node can take
	filling         // less than the reserve: it also gives members away
	exhausted       // less than the floor, or than a quarter of the reserve: it gets no members
)

func (d Disk) levelWith(used float64) level {
	switch free, reserve := float64(d.Space)-used, float64(d.Reserve); {
	case d == Disk{}:
		return ample
	case free < float64(d.Floor):
		return exhausted
	case free >= 1.5*reserve:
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
	disk := n.Disk
	if len(g.Members) == 0 {
		disk.Floor = 0 // a group that is added or recovered cannot wait
	}
	used, size := n.stored+n.promised+n.shares[bytes].typical*float64(n.members.Have), n.need(g, bytes)
	l := disk.levelWith(used + growth*size)
	if l == exhausted && g.repairing && disk.fitsRepair(used, size) {
		return filling
	}
	return l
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

// makeRoom moves members away from the disks that fill up, and clears room for the members that fit nowhere.
func (m *model) makeRoom() {
	for _, n := range m.nodes {
		if n.State == Active && n.level() >= filling {
			m.unload(n)
		}
	}
	for _, g := range m.groups {
		if g.lacksRoom {
			m.makeWay(g, 1, func(to *node) bool { return g.class.has(to) && !g.has(to) })
		}
	}
}

// unload moves members away from a node until it has its reserve again. They go to nodes that are then less full than it is now.
func (m *model) unload(n *node) {
	lacks := func() float64 {
		return n.shares[bytes].have() + float64(max(n.Disk.Reserve, n.Disk.Floor)-n.Disk.Space)
	}
	for _, g := range n.byHelp(lacks()) {
		if to := m.roomFor(g, n, n.level()-1); to != nil {
			g.shift(n, to)
			g.because(Room)
		}
		if n.level() < filling {
			return
		}
	}
	for _, g := range n.byHelp(lacks()) {
		if m.makeWay(g, 1, func(to *node) bool { return m.suits(g, n, to) }) {
			return
		}
	}
}

// byHelp returns the groups of a node in the order in which they should leave to free some bytes: first the smallest one that is enough, or else the
// largest ones.
func (n *node) byHelp(lacks float64) []*group {
	return slices.SortedFunc(slices.Values(n.hosted), func(a, b *group) int {
		x, y := n.need(a, bytes), n.need(b, bytes)
		if min(x, y) < lacks {
			x, y = y, x
		}
		return cmp.Or(cmp.Compare(x, y), cmp.Compare(a.score(n), b.score(n)))
	})
}

// roomFor returns the emptiest node that can take a member from another one, and then has at most some level. It returns nil if there is none.
func (m *model) roomFor(g *group, from *node, most level) *node {
	var best choice
	for _, to := range m.nodes {
		if l := to.levelFor(g); to.getsMembers() && l <= most && m.suits(g, from, to) {
			order := int(l)<<12 | to.overload(g, bytes)
			m.consider(&best, g, to, (order<<10|g.strain(from, to).cost)<<2|to.members.fill())
		}
	}
	return best.node
}

func (g *group) shift(from, to *node) {
	g.remove(from)
	g.add(to)
}
