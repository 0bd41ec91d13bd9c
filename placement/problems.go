package placement

import (
	"cmp"
	"slices"
)

// noteProblems notes the problems of one group.
func (m *model) noteProblems(g *group) {
	if g.noQuorum {
		m.lost = append(m.lost, Problem{Kind: NoQuorum, Group: g.ID, Groups: 1})
	}
	limit := m.policy.MaxPerZone
	if limit > 0 && slices.ContainsFunc(g.members, func(n *node) bool { return g.inZone(n.zone) > limit }) {
		m.overLimit++
	}
}

// problems returns the problems that the plan cannot solve. Call it once.
func (m *model) problems() []Problem {
	for _, g := range m.groups {
		m.noteProblems(g)
	}
	found := append([]Problem{}, m.lost...)
	if m.overLimit > 0 {
		found = append(found, Problem{Kind: ZoneLimit, Groups: m.overLimit, Load: Load{Quota: float64(m.policy.MaxPerZone)}})
	}
	for problem, groups := range m.short {
		problem.Groups = groups
		found = append(found, problem)
	}
	for _, n := range m.nodes {
		if !n.getsMembers() {
			continue
		}
		if n.level() >= filling && n.members.Have > 0 {
			found = append(found, Problem{Kind: FillsUp, Node: n.ID})
		}
		if m.demands[bytes].uneven {
			continue // the numbers are uneven on purpose
		}
		if n.members.above() || n.members.below() {
			found = append(found, Problem{Kind: NodeUnbalanced, Node: n.ID, Load: n.members.Load})
		}
		if !m.demands[calls].uneven && (n.leaders.above() || n.leaders.below()) {
			found = append(found, Problem{Kind: LeadersUnbalanced, Node: n.ID, Load: n.leaders.Load})
		}
	}
	found = append(found, m.overloadedZones()...)
	slices.SortFunc(found, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Quota, b.Quota), cmp.Compare(a.Require, b.Require), cmp.Compare(a.Type, b.Type), compareBools(a.LacksRoom, b.LacksRoom))
	})
	return found
}

// overloadedZones returns the zones that have more members than their share by weight, because the
// groups are spread over the zones.
func (m *model) overloadedZones() []Problem {
	if len(m.classes) > 1 {
		return nil // required labels are another reason
	}
	total, weight := 0., 0.
	inZone := make(map[*zone]float64)
	for _, z := range m.zones {
		weight += z.weight
		for _, n := range z.nodes {
			inZone[z] += n.members.Quota
			total += n.members.Quota
		}
	}
	var found []Problem
	for _, z := range m.zones {
		byWeight := load{Load: Load{Have: int(inZone[z])}}
		byWeight.setQuota(total*z.weight/max(weight, 1), m.policy.tolerance(), memberSlack)
		if byWeight.above() && inZone[z] >= byWeight.Quota+1 {
			found = append(found, Problem{Kind: ZoneOverloaded, Zone: z.name, Load: byWeight.Load})
		}
	}
	return found
}
