package placement

import (
	"cmp"
	"slices"
)

// assignLeaders keeps every preferred leader that can stay, chooses one for the other groups, and
// then moves leaders from and to nodes that are outside their bounds.
func (m *model) assignLeaders() {
	m.setLeaderQuotas(m.countLeaders())
	var open []*group
	for _, g := range m.groups {
		g.chooseLeaders()
		present, stays := g.leader, g.keepsLeader()
		g.leader = nil
		switch {
		case g.noQuorum:
		case stays:
			g.lead(present)
		default:
			open = append(open, g)
		}
	}
	m.setShares(calls)
	for _, g := range open {
		if n := m.nextLeader(g); n != nil {
			g.lead(n)
		}
	}
	m.relieve(calls)
	m.even((*node).leaderLoad, func(n *node, over bool) bool {
		if over && m.demands[calls].lightMove {
			return false // it has the leaders that made way elsewhere
		}
		return n.passLeads(over) || m.passLead(n, over)
	})
}

// keepsLeader reports whether the preferred leader can stay. chooseLeaders must have run.
func (g *group) keepsLeader() bool {
	return g.leader != nil && g.has(g.leader) && g.leader.State.keepsMembers() && g.mayLead(g.leader)
}

// leadership counts the groups that can have a leader, and where it should be.
type leadership struct {
	groups    int
	preferred preferences
	alone     map[*node]int // groups whose only member is on a node
}

// add counts a group, and number-1 others like it.
func (l *leadership) add(m *model, g *group, number int) {
	if l.preferred == nil {
		l.preferred, l.alone = make(preferences), make(map[*node]int)
	}
	l.preferred.add(m, g, number)
	if !g.canLead() {
		return
	}
	l.groups += number
	if len(g.members) == 1 && (g.class.leads == nil || !g.class.leads[g.members[0].index]) { // otherwise it is among the preferred ones
		l.alone[g.members[0]] += number
	}
}

// countLeaders returns the leadership of all groups. Call it once.
func (m *model) countLeaders() leadership {
	all := m.leftOut
	for _, g := range m.groups {
		all.add(m, g, 1)
	}
	return all
}

// canLead reports whether a group can have a leader.
func (g *group) canLead() bool {
	return !g.noQuorum && slices.ContainsFunc(g.members, func(n *node) bool { return n.State.keepsMembers() })
}

// farOutside is how many leaders a node must be outside its bounds for passLeads.
const farOutside = 32

// passLeads is a shortcut for a node that is far above its bounds (over) or below: it reads the node's groups once, and passLead does so for
// each leader. It only exchanges leaders with nodes on the other side of their quota, and reports whether it did.
func (n *node) passLeads(over bool) (passed bool) {
	far := func() bool {
		return over && n.leaders.Have > n.leaders.max+farOutside || !over && n.leaders.Have < n.leaders.min-farOutside
	}
	if !far() {
		return false
	}
	for _, g := range n.hosted {
		if !far() {
			break
		}
		var to *node
		if over && g.leader == n {
			for _, other := range g.members {
				if other.getsMembers() && g.mayEvenLead(other) && other.leaders.Ratio() < 1 && other.leaders.Have < other.leaders.max && (to == nil || other.leaders.Ratio() < to.leaders.Ratio()) {
					to = other
				}
			}
		} else if from := g.leader; !over && from != nil && from.getsMembers() && g.mayEvenLead(n) && from.leaders.Ratio() > 1 {
			to = n
		}
		if to != nil {
			g.lead(to)
			passed = true
		}
	}
	return passed
}

// helps reports whether a node should give a leader to another, if one of them is outside its bounds. Either fewer leaders are outside the
// bounds afterwards, or as many, and the total cost falls. So balancing ends.
func helps(from, to *load) bool {
	return gains(from, to) || from.above() && to.Have < to.max || to.below() && from.Have > from.min
}

// step is how passLead reached a node: the leader of group can move between this node and the node
// before it.
type step struct {
	group  *group
	before *node
}

// passLead takes one leader from a node (over) or gives it one. If no other node can exchange one
// with it directly, passLead uses the shortest chain of nodes. The nodes in between keep their number
// of leaders.
func (m *model) passLead(start *node, over bool) bool {
	for _, n := range m.nodes {
		n.reached = step{}
	}
	for layer := []*node{start}; len(layer) > 0; {
		var next []*node
		for _, n := range layer {
			reach := func(other *node, g *group) {
				to := n
				if over {
					to = other
				}
				switch known := other.reached; {
				case other == start || !other.getsMembers():
					return
				case known.before == nil:
					next = append(next, other)
				case known.before != n || known.group.score(to) >= g.score(to):
					return
				}
				other.reached = step{g, n}
			}
			if over {
				for _, g := range n.leads {
					for _, other := range g.members {
						if other != n && g.mayEvenLead(other) {
							reach(other, g)
						}
					}
				}
			} else {
				for _, g := range n.hosted {
					if g.leader != nil && g.leader != n && g.mayEvenLead(n) {
						reach(g.leader, g)
					}
				}
			}
		}
		if end := farEnd(start, over, next); end != nil {
			for n := end; n != start; n = n.reached.before {
				to := n
				if !over {
					to = n.reached.before
				}
				n.reached.group.lead(to)
			}
			return true
		}
		layer = next
	}
	return false
}

// farEnd returns the end of the chain that passLead uses: with over the emptiest of the nodes that
// should get a leader from start, otherwise the fullest of those that should give one to it. It
// returns nil if there is no such node.
func farEnd(start *node, over bool, nodes []*node) *node {
	gaining := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool {
		if over {
			return !helps(&start.leaders, &n.leaders)
		}
		return !helps(&n.leaders, &start.leaders)
	})
	if len(gaining) == 0 {
		return nil
	}
	return slices.MinFunc(gaining, func(a, b *node) int {
		if over {
			return cmp.Or(cmp.Compare(a.leaders.Ratio(), b.leaders.Ratio()), cmp.Compare(a.ID, b.ID))
		}
		return cmp.Or(cmp.Compare(b.leaders.Ratio(), a.leaders.Ratio()), cmp.Compare(a.ID, b.ID))
	})
}
