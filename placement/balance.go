package placement

import (
	"cmp"
	"slices"
)

// balance moves members from and to nodes that are outside their bounds, until all nodes are
// inside or no move helps. It reports whether anything moved.
func (m *model) balance() bool {
	return m.even((*node).memberLoad, m.moveMembers)
}

func (n *node) memberLoad() *load { return &n.members }
func (n *node) leaderLoad() *load { return &n.leaders }

// even calls help for the nodes that are outside their bounds, the worst first. A node that could
// not be helped may be helped after another change. So even repeats this until nothing changes any
// more. Then a plan made from the result changes nothing.
func (m *model) even(of func(*node) *load, help func(n *node, over bool) bool) bool {
	for changed := false; ; changed = true {
		helped, hopeless := false, make(map[*node]bool)
		for {
			n, over := m.worst(of, hopeless)
			if n == nil {
				break
			}
			if help(n, over) {
				helped = true
			} else {
				hopeless[n] = true
			}
		}
		if !helped {
			return changed
		}
	}
}

// worst returns the fullest node above its bounds (over is then true) or, if there is none, the
// emptiest node below its bounds.
func (m *model) worst(of func(*node) *load, hopeless map[*node]bool) (worst *node, over bool) {
	for _, n := range m.nodes {
		l := of(n)
		if !l.above() && !l.below() || !n.getsMembers() || hopeless[n] {
			continue
		}
		if worst == nil || l.above() && (!over || l.Ratio() > of(worst).Ratio()) || l.below() && !over && l.Ratio() < of(worst).Ratio() {
			worst, over = n, l.above()
		}
	}
	return worst, over
}

// moveMembers moves members from n (over) or to it until it is inside its bounds or no
// group can move. It reports whether anything moved.
func (m *model) moveMembers(n *node, over bool) bool {
	if over && m.demands[bytes].lightMove {
		return false // it has the members that made way elsewhere
	}
	moved := false
	groups := make(map[*node][]*group) // groups that can move between n and another node, the best one last
	for n.members.above() && over || n.members.below() && !over {
		other := m.partner(n, over, groups)
		if other == nil {
			return m.onlyNumbersCount() && m.moveOver(n, over) || moved
		}
		from, to := n, other
		if !over {
			from, to = other, n
		}
		left, known := groups[other]
		if !known {
			left = m.movable(from, to)
			slices.SortFunc(left, func(a, b *group) int { return compareMoves(a, b, from, to) })
		}
		for len(left) > 0 {
			g := left[len(left)-1]
			left = left[:len(left)-1]
			if m.mayEven(g, from, to) {
				g.move(from, to)
				moved = true
				break
			}
		}
		groups[other] = left
	}
	return moved
}

// partner returns the node that should take a member from n (over) or give one to it: the emptiest
// or the fullest one. It skips nodes for which no group is left that could move.
func (m *model) partner(n *node, over bool, groups map[*node][]*group) *node {
	var best *node
	for _, other := range m.nodes {
		if !other.getsMembers() {
			continue
		}
		if left, known := groups[other]; known && len(left) == 0 {
			continue
		}
		if over && gains(&n.members, &other.members) && (best == nil || other.members.Ratio() < best.members.Ratio()) ||
			!over && gains(&other.members, &n.members) && (best == nil || other.members.Ratio() > best.members.Ratio()) {
			best = other
		}
	}
	return best
}

func (g *group) move(from, to *node) {
	g.remove(from)
	g.add(to)
	g.because(Balance)
}

// movable returns the groups that can move a member from one node to the other.
func (m *model) movable(from, to *node) []*group {
	if light := new(group); to.overload(light, bytes) > 0 || !light.roomToMove(from, to) {
		return nil // then no group can
	}
	var groups []*group
	for _, g := range from.hosted {
		if !g.InCooldown && m.mayEven(g, from, to) {
			groups = append(groups, g)
		}
	}
	return groups
}

// compareMoves sorts the group last that should move first: a small one that from does not lead, and for
// which rendezvous hashing gives the node to the highest score.
func compareMoves(a, b *group, from, to *node) int {
	return cmp.Or(cmp.Compare(b.Usage.Bytes, a.Usage.Bytes), compareBools(b.leader == from, a.leader == from), cmp.Compare(a.score(to), b.score(to)), compareGroups(b, a))
}

const (
	// farEnds and thirds limit how many nodes moveOver tries as the other end and as the third
	// node. Large fleets hardly ever need a pair of moves.
	farEnds = 8
	thirds  = 64
)

// moveOver makes two moves if no single one is allowed: it moves a member of one group from the
// fuller node to a third node, and a member of another group from there to the emptier node.
func (m *model) moveOver(n *node, over bool) bool {
	var others []*node
	for _, other := range m.nodes {
		if other != n && other.getsMembers() {
			others = append(others, other)
		}
	}
	slices.SortStableFunc(others, func(a, b *node) int {
		if over {
			a, b = b, a
		}
		return cmp.Compare(b.members.Ratio(), a.members.Ratio())
	})
	others = others[:min(len(others), thirds)]
	for _, end := range others[:min(len(others), farEnds)] {
		from, to := n, end
		if !over {
			from, to = end, n
		}
		if gains(&from.members, &to.members) && m.moveBy(from, to, others) {
			return true
		}
	}
	return false
}

func (m *model) moveBy(from, to *node, others []*node) bool {
	for _, third := range others {
		if third == from || third == to {
			continue
		}
		first := m.movable(from, third)
		if len(first) == 0 {
			continue
		}
		if second := m.movable(third, to); len(second) > 0 {
			slices.MaxFunc(first, func(a, b *group) int { return compareMoves(a, b, from, third) }).move(from, third)
			slices.MaxFunc(second, func(a, b *group) int { return compareMoves(a, b, third, to) }).move(third, to)
			return true
		}
	}
	return false
}
