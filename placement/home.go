package placement

import "slices"

// This file has the rules for groups with a home zone. A home is a preference for the leader, see lead_on.go. But many groups share it, and most
// have a single member there, which must then lead. So those members are balanced over the nodes of the zone.

// homeOf returns the zone in which a group should be led, nil if it has none or prefers labels.
func (m *model) homeOf(g *Group) *zone {
	if g.Home == "" || g.PreferLeader != "" {
		return nil
	}
	for _, z := range m.zones { // there are few
		if z.name == g.Home {
			return z
		}
	}
	return nil
}

func (n *node) homeLoad() *load { return &n.atHome }

// countHome changes a node's number of members at home, if that of g is one of them.
func (n *node) countHome(g *group, by int) {
	if g.home == n.zone {
		n.atHome.Have += by
	}
}

// balanceHomes moves members within their home zones, until each node has its share of them. It reports whether any moved.
func (m *model) balanceHomes() bool {
	for _, z := range m.zones {
		total, weight := 0, 0.
		for _, n := range z.active {
			total, weight = total+n.atHome.Have, weight+n.weight()
		}
		for _, n := range z.active {
			n.atHome.setQuota(float64(total)*n.weight()/weight, m.policy.tolerance(), memberSlack)
		}
	}
	return m.even((*node).homeLoad, func(n *node, over bool) bool {
		return m.copysets && m.moveAtHome(n, over, 0) || m.moveAtHome(n, over, maxStrain)
	})
}

// moveAtHome moves members at home from n (over) or to it, until it is inside its bounds or none can move. It reports whether any did.
// No move has a higher strain than most.
func (m *model) moveAtHome(n *node, over bool, most int) (moved bool) {
	if over && m.demands[bytes].lightMove {
		return false // it has the members that made way elsewhere
	}
	for _, other := range n.zone.active {
		from, to := n, other
		if !over {
			from, to = other, n
		}
		helps := func() bool { return (from.atHome.above() || to.atHome.below()) && gains(&from.atHome, &to.atHome) }
		if other == n || !helps() {
			continue
		}
		for _, g := range slices.Clone(from.hosted) {
			if g.home == n.zone && !g.InCooldown && !g.heavy(bytes) && helps() && m.mayEven(g, from, to) &&
				g.strain(from, to).cost <= most {
				g.move(from, to)
				moved = true
			}
		}
	}
	return moved
}

// upsetsHome reports whether a move would leave a node with too many members at home, or too few.
func (g *group) upsetsHome(from, to *node) bool {
	return g.home == from.zone && from.atHome.Have <= from.atHome.min || g.home == to.zone && to.atHome.Have >= to.atHome.max
}

// startAtHome gives a new group its member at home on the node that leads least. A census does not say which members are at home.
func (m *model) startAtHome(g *group) {
	if g.home == nil || g.inZone(g.home) != 1 {
		return
	}
	present := g.members[slices.IndexFunc(g.members, func(n *node) bool { return n.zone == g.home })]
	leads := func(n *node) float64 { return float64(n.leaders.Have) / n.weight() }
	best := present
	for _, n := range g.home.active {
		if leads(n) < leads(best) && m.mayMove(g, present, n) && n.overload(g, bytes) == 0 &&
			g.strain(present, n).cost == 0 {
			best = n
		}
	}
	g.remove(present)
	g.add(best)
}
