package placement

import "slices"

// spread moves members of groups that have several in a zone to zones with fewer. It
// reports whether anything moved.
func (m *model) spread() bool {
	changed := false
	for _, g := range m.groups {
		for m.spreadOne(g) {
			changed = true
		}
	}
	return changed
}

func (m *model) spreadOne(g *group) bool {
	if g.noQuorum || !g.colocated() {
		return false
	}
	active := slices.DeleteFunc(slices.Clone(g.members), func(n *node) bool { return !n.getsMembers() || g.needs(n) })
	if len(active) == 0 {
		return false
	}
	from := slices.MinFunc(active, g.compareLoss)
	inZone := g.inZone(from.zone)
	maxInZone := inZone - 2 // a zone with more members would not improve the spread
	if limit := m.policy.MaxPerZone; limit > 0 {
		if inZone <= limit {
			return false
		}
		maxInZone = limit - 1
	}
	to := m.nextMember(g, maxInZone)
	if to == nil {
		return false
	}
	g.remove(from)
	g.add(to)
	g.because(Spread)
	return true
}

// colocated reports whether a zone has more than one of g's members.
func (g *group) colocated() bool {
	return slices.ContainsFunc(g.members, func(n *node) bool { return g.inZone(n.zone) > 1 })
}

// mayMove reports whether a member of g may go from one node to another without making
// the group's spread worse, or a disk too full.
func (m *model) mayMove(g *group, from, to *node) bool {
	return m.suits(g, from, to) && g.roomToMove(from, to)
}

// suits is mayMove without regard to disks.
func (m *model) suits(g *group, from, to *node) bool {
	if g.noQuorum || !g.has(from) || g.has(to) || !g.class.has(to) || g.needs(from) && !g.class.leads[to.index] {
		return false
	}
	return from.zone == to.zone || g.inZone(to.zone) < max(g.inZone(from.zone), m.policy.MaxPerZone)
}
