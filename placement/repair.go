package placement

import (
	"cmp"
	"slices"
)

// repair adds missing members to a group and removes surplus ones.
func (m *model) repair(g *group) {
	if g.noQuorum {
		return
	}
	for len(g.members) > g.Replicas {
		g.remove(slices.MinFunc(g.members, g.compareLoss))
		g.because(Resize)
	}
	for len(g.members) < g.Replicas {
		n := m.nextMember(g, anyZone)
		if n == nil && len(g.members)+len(g.leaving)+len(g.relabeled) < g.Replicas {
			// Only as a last resort: the size of a small group is an estimate, so a node below its floor may refuse the copy.
			g.repairing = true
			n = m.nextMember(g, anyZone)
			g.repairing = false
		}
		if n == nil {
			m.keepLeaving(g)
			break
		}
		g.add(n)
		g.because(g.lack())
	}
	if len(g.dead) > 0 {
		g.because(Repair)
	}
	if len(g.leaving) > 0 {
		g.because(Drain)
	}
	if g.unfit && len(g.members) == g.Replicas {
		m.tooFewNodes(g)
	}
}

func (m *model) tooFewNodes(g *group) {
	if g.lacksRoom = m.lacksRoom(g); g.lacksRoom {
		m.short[Problem{Kind: NoRoom}]++
		return
	}
	m.short[Problem{Kind: TooFewNodes, Require: g.Require, Type: g.class.typeName, Load: Load{g.class.active, float64(g.Replicas)}}]++
}

// lack returns why a group gets a new member.
func (g *group) lack() Kind {
	switch {
	case len(g.Members) == 0:
		return Create
	case len(g.dead) > 0 || g.cause == Repair:
		return Repair
	case len(g.leaving) > 0:
		return Drain
	case len(g.Members) != g.Replicas:
		return Resize
	case g.cause == Relabel:
		return Relabel
	}
	return Repair
}

// keepLeaving keeps old members of a group if no other node can take more. Members on draining
// nodes stay, the leader first, because a drain must not make a group less safe. Members on dead
// nodes stay as long as the living ones have a majority: their data may return. Those on forgotten
// nodes have left already, see addCurrent.
func (m *model) keepLeaving(g *group) {
	for _, n := range g.relabeled[:min(len(g.relabeled), g.Replicas-len(g.members))] {
		g.add(n)
	}
	if g.cause == Repair {
		m.recallVoters(g)
	}
	slices.SortStableFunc(g.leaving, func(a, b *node) int { return compareBools(b == g.leader, a == g.leader) })
	for len(g.leaving) > 0 && len(g.members) < g.Replicas {
		n := g.leaving[0]
		g.leaving = g.leaving[1:]
		g.add(n)
		m.short[Problem{Kind: Stranded, Node: n.ID, LacksRoom: m.lacksRoom(g)}]++
	}
	for alive := len(g.members); len(g.dead) > 0 && len(g.members) < g.Replicas && 2*alive > len(g.members)+1; {
		g.add(g.dead[0])
		g.dead = g.dead[1:]
	}
	m.tooFewNodes(g)
}

// recallVoters takes back the living voters that a move was about to remove, after the move has lost one of its nodes.
func (m *model) recallVoters(g *group) {
	for _, id := range uniqueSorted(g.Voters) {
		switch n := m.byID[id]; {
		case n == nil || n.State == Dead || g.has(n) || slices.Contains(g.Members, id):
		case !n.State.keepsMembers():
			g.leaving = append(g.leaving, n)
		case len(g.members) < g.Replicas:
			g.add(n)
		}
	}
}

// compareLoss sorts the member first that a group should lose first: on a node that may not get
// members or lacks required labels, in the zone with the most members of the group, not needed for
// the leader, not the leader, on the fullest node.
func (g *group) compareLoss(a, b *node) int {
	return cmp.Or(compareBools(a.getsMembers(), b.getsMembers()), compareBools(g.class.has(a), g.class.has(b)), cmp.Compare(g.inZone(b.zone), g.inZone(a.zone)),
		compareBools(g.needs(a), g.needs(b)), compareBools(a == g.leader, b == g.leader), cmp.Compare(b.members.Ratio(), a.members.Ratio()), cmp.Compare(g.score(a), g.score(b)))
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// shedsSuspect reports whether a group that has too many members, some of them on nodes without its labels, gives up
// the member on a suspect node. Otherwise only the healthy members would go, and the rest might have no quorum.
func (g *group) shedsSuspect(n *node, unfit int) bool {
	return n.State == Suspect && unfit > 0 && len(g.members)+unfit > g.Replicas
}
