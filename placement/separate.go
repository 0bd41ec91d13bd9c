package placement

import (
	"cmp"
	"slices"
)

// This file ends partnerships of nodes that have more partners than their limit. A partnership ends only as a whole,
// without new ones, and without leaving the nodes farther outside their bounds. So balancing never undoes it.

const (
	// separationTries is how many partnerships of a node a plan tries to end, beginning with that of the fewest groups.
	separationTries = 3
	// separationEffort keeps a plan short, because repairs may be waiting for the planner. The next plan continues.
	separationEffort = 1 << 21
)

// reducePartners ends partnerships until no node is above its limit or none can end. It reports whether any did.
func (m *model) reducePartners() (changed bool) {
	if !m.copysets || m.partial {
		return false
	}
	restarting, restore := m.overlookRestarts()
	defer restore()
	hopeless := make([]bool, len(m.nodes))
	for m.effort < separationEffort {
		var worst *node
		for _, n := range m.nodes {
			if n.getsMembers() && !hopeless[n.index] && n.partners.excess() > 0 &&
				(worst == nil || n.partners.excess() > worst.partners.excess()) {
				worst = n
			}
		}
		if worst == nil {
			break
		}
		ended := false
		for _, p := range worst.weakest(separationTries) {
			var possible bool
			possible, ended = m.separate(worst, p.node, restarting)
			if possible {
				break
			}
		}
		changed, hopeless[worst.index] = changed || ended, !ended
	}
	return changed
}

// overlookRestarts makes the nodes that are suspect or have just returned look active until restore is called, and
// marks them by index. The search for a separation is greedy, so with one node less it may find one that it had missed.
// Every restart would then move groups in a balanced fleet.
func (m *model) overlookRestarts() (restarting []bool, restore func()) {
	restarting, before := make([]bool, len(m.nodes)), make([]Node, len(m.nodes))
	for i, n := range m.nodes {
		before[i] = n.Node
		if n.State == Suspect || n.State == Active && n.Returned {
			restarting[n.index], n.State, n.Returned = true, Active, false
		}
	}
	return restarting, func() {
		for i, n := range m.nodes {
			n.Node = before[i]
		}
	}
}

// weakest returns some partners that a node could give up, beginning with the one that shares the fewest groups. It
// leaves out those that have too few partners themselves.
func (n *node) weakest(most int) []partner {
	list := slices.DeleteFunc(n.partners.byGroups(), func(p partner) bool {
		return !p.getsMembers() || p.partners.count() <= p.partners.wanted/2
	})
	return list[:min(len(list), most)]
}

// A separation moves all groups that two nodes share.
type separation struct {
	*model
	pair    [2]*node
	options [2][]*node // the closest partners of each, which may replace other members
	undo    []func()
	touched []*node // the pair, and those that give or get a member
}

// separate ends the partnership of two nodes, or changes nothing. A separation that is possible has to wait if it
// involves a node that is restarting.
func (m *model) separate(a, b *node, restarting []bool) (possible, ended bool) {
	var groups []*group
	for _, g := range a.hosted {
		if !g.has(b) {
			continue
		}
		if g.InCooldown {
			m.awaitsCooldown = true
			return false, false
		}
		groups = append(groups, g)
	}
	if len(groups) < a.partners.shared(b) {
		return false, false
	}
	s := separation{model: m, pair: [2]*node{a, b}, touched: []*node{a, b}}
	for i, n := range s.pair {
		for _, p := range slices.Backward(n.partners.byGroups()) {
			if p.node != s.pair[1-i] && len(s.options[i]) < 2*n.partners.limit {
				s.options[i] = append(s.options[i], p.node)
			}
		}
	}
	before := m.membersOutside()
	stuck := slices.ContainsFunc(groups, func(g *group) bool { return !s.relocate(g) })
	if !stuck {
		for m.membersOutside() > before {
			if !m.route(s.move, (*router).amongPartners) {
				break
			}
		}
		possible = m.membersOutside() <= before
		if possible && !slices.ContainsFunc(s.touched, func(n *node) bool { return restarting[n.index] }) {
			return true, true
		}
	}
	for _, undo := range slices.Backward(s.undo) {
		undo()
	}
	return possible, false
}

func (m *model) membersOutside() (sum int) {
	for _, n := range m.nodes {
		sum += n.outside()
	}
	return sum
}

func (s *separation) move(g *group, from, to *node) {
	cause := g.cause
	g.shift(from, to)
	g.because(Copyset)
	s.touched = append(s.touched, from, to)
	s.undo = append(s.undo, func() {
		g.shift(to, from)
		g.cause = cause
	})
}

// A relocation has the moves that give one group other members.
type relocation struct {
	moves   [][2]*node // from and to
	outside int        // change in the number of members outside the bounds
	copies  int
	closest int // groups that the new members share with the node that stays, at least
}

func (r *relocation) compare(o *relocation) int {
	return cmp.Or(r.outside-o.outside, r.copies-o.copies, o.closest-r.closest)
}

// relocate keeps one node of the pair in a group, and replaces the other. It reports whether that was possible.
func (s *separation) relocate(g *group) bool {
	var best, next relocation
	members := g.members
	trial := make([]*node, 0, len(members))
	for i, stays := range s.pair {
		for _, first := range s.options[i] {
			s.effort++
			g.members = append(trial[:0], stays, s.pair[1-i])
			for _, n := range members {
				if n != s.pair[0] && n != s.pair[1] {
					g.members = append(g.members, n)
				}
			}
			next = relocation{moves: next.moves[:0], closest: stays.partners.shared(first)}
			if s.complete(g, first, s.options[i], &next) && (best.moves == nil || next.compare(&best) < 0) {
				best, next = next, best
			}
		}
	}
	g.members = members
	for _, move := range best.moves {
		s.move(g, move[0], move[1])
	}
	return best.moves != nil
}

// complete replaces the second member of g by first, and each later one that is not a partner of all members before it
// by the emptiest of the options that is. It changes only g.members, and notes the moves in r.
func (s *separation) complete(g *group, first *node, options []*node, r *relocation) bool {
	for i := 1; i < len(g.members); i++ {
		from := g.members[i]
		fits := func(n *node) bool {
			return !slices.ContainsFunc(g.members[:i], func(o *node) bool { return n.partners.shared(o) == 0 })
		}
		candidates := options
		if i == 1 {
			candidates = []*node{first}
		} else if fits(from) {
			continue
		}
		var to *node
		for _, n := range candidates {
			if (to == nil || n.members.Ratio() < to.members.Ratio()) && s.mayReroute(g, from, n) && fits(n) {
				to = n
			}
		}
		if to == nil {
			return false
		}
		g.members[i] = to
		r.moves = append(r.moves, [2]*node{from, to})
		r.copies += g.copies(from, to)
		r.outside += oneIf(to.members.Have >= to.members.max) - oneIf(to.members.below()) +
			oneIf(from.members.Have <= from.members.min) - oneIf(from.members.above())
	}
	return true
}
