package placement

import (
	"cmp"
	"slices"
)

const (
	// maxWays is how many times a plan tries to clear a node for a member.
	maxWays = 64
	// A member does not make way for one that is more than leastWay times as large.
	leastWay = 64
)

// makeWay clears room for a large member that fits nowhere, by moving other members away from a node that suits it. The member itself follows in a
// later plan, when they have left. Until then each plan promises it the room again, so that no other move takes it.
// If no node can be cleared and depth is above 0, it makes way for a smaller member that is in the way.
func (m *model) makeWay(g *group, depth int, suits func(to *node) bool) bool {
	if !g.heavy(bytes) || g.noQuorum || m.ways > maxWays {
		return false
	}
	need := growth * float64(g.Usage.Bytes)
	lacks := func(n *node) float64 {
		return n.shares[bytes].have() + n.promised + need + float64(max(n.Disk.Reserve, n.Disk.Floor)-n.Disk.Space)
	}
	nodes := slices.DeleteFunc(slices.Clone(m.nodes), func(n *node) bool { return !n.getsMembers() || n.Disk == Disk{} || !suits(n) })
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(lacks(a), lacks(b)) })
	for _, n := range nodes {
		if m.ways++; m.ways > maxWays {
			break
		}
		if m.clear(n, need/leastWay, lacks) {
			n.promised += need
			return true
		}
	}
	for _, n := range nodes {
		if depth == 0 || m.ways > maxWays {
			break
		}
		lacking := lacks(n)
		n.promised += need // already now, so that nothing is cleared into it
		for _, other := range n.byHelp(lacking) {
			size := n.need(other, bytes)
			if lacking <= size && size < need && m.makeWay(other, depth-1, func(to *node) bool { return m.suits(other, n, to) }) {
				return true
			}
		}
		n.promised -= need
	}
	return false
}

// clear moves members of at least some size away from a node until it lacks no bytes. If that is not possible, it moves none.
func (m *model) clear(n *node, least float64, lacks func(*node) float64) bool {
	var undo []func()
	for _, g := range n.byHelp(lacks(n)) {
		if lacks(n) <= 0 {
			break
		}
		if n.need(g, bytes) < least || !g.storedOn(n) {
			continue
		}
		if to := m.roomFor(g, n, tight); to != nil {
			cause := g.cause
			g.shift(n, to)
			g.because(Room)
			undo = append(undo, func() {
				g.shift(to, n)
				g.cause = cause
			})
		}
	}
	if lacks(n) <= 0 {
		return true
	}
	for _, f := range slices.Backward(undo) {
		f()
	}
	return false
}
