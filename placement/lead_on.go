package placement

import (
	"maps"
	"slices"
)

// This file has the rules for groups whose leaders should be on nodes with some labels.

// mayLead reports whether a member may be the preferred leader.
func (g *group) mayLead(n *node) bool {
	return g.class.leads == nil || g.class.leads[n.index] || g.anyLeader
}

// chooseLeaders lets all members lead if none of those that should can.
func (g *group) chooseLeaders() {
	if leads := g.class.leads; leads != nil {
		g.anyLeader = !slices.ContainsFunc(g.members, func(n *node) bool { return n.getsMembers() && leads[n.index] })
	}
}

// needs reports whether a node has the only member of a group that should lead it.
func (g *group) needs(n *node) bool {
	leads := g.class.leads
	return leads != nil && leads[n.index] && !slices.ContainsFunc(g.members, func(other *node) bool { return other != n && leads[other.index] })
}

// attract moves a member to a node where the leader should be, if no member is on such a node.
func (m *model) attract(g *group) {
	leads := g.class.leads
	if leads == nil || g.noQuorum || slices.ContainsFunc(g.members, func(n *node) bool { return leads[n.index] }) {
		return
	}
	var from, to *node
	least := 0 // strain
	for _, n := range m.nodes {
		if !n.getsMembers() || !leads[n.index] {
			continue
		}
		for _, member := range g.members {
			if !member.getsMembers() || !m.mayMove(g, member, n) {
				continue
			}
			cost := g.strain(member, n).cost
			if to == nil || cost < least || cost == least &&
				(n.members.Ratio() < to.members.Ratio() || n == to && g.compareLoss(member, from) < 0) {
				from, to, least = member, n, cost
			}
		}
	}
	if to != nil {
		g.remove(from)
		g.add(to)
		g.because(Relabel)
	}
}

// preferences counts, by Group.PreferLeader, the groups whose leaders should be on nodes with some labels.
type preferences map[Labels]*preference

type preference struct {
	groups  int
	members []float64 // that should lead, by node.index
}

// add counts a group, and number-1 others like it.
func (p preferences) add(m *model, g *group, number int) {
	leads := g.class.leads
	if leads == nil || g.noQuorum {
		return
	}
	one := p[g.PreferLeader]
	if one == nil {
		one = &preference{members: make([]float64, len(m.nodes))}
		p[g.PreferLeader] = one
	}
	able := 0
	for _, n := range g.members {
		if n.getsMembers() && leads[n.index] {
			one.members[n.index] += float64(number)
			able = number
		}
	}
	one.groups += able
}

// leaders returns how many leaders should be on each node because of labels, by node.index.
func (p preferences) leaders(m *model) []float64 {
	leaders := make([]float64, len(m.nodes))
	for _, labels := range slices.Sorted(maps.Keys(p)) {
		one, parts := p[labels], make([]part, len(m.nodes))
		for i, n := range m.nodes {
			parts[i] = part{weight: n.weight(), max: one.members[i]}
		}
		for i, share := range divide(float64(one.groups), parts) {
			leaders[i] += share
		}
	}
	return leaders
}
