package placement

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// Load is how many members or leaders a node has, and how many it should have.
type Load struct {
	Have  int
	Quota float64
}

// Ratio is how full a node is.
func (l Load) Ratio() float64 { return float64(l.Have) / max(l.Quota, smallest) }

// load is a Load with the bounds within which nothing moves.
type load struct {
	Load
	min, max int
}

func (l *load) above() bool { return l.Have > l.max }
func (l *load) below() bool { return l.Have < l.min }

// cost returns the cost of a node's n-th member or leader. It grows with n.
func (l *load) cost(n int) float64 { return float64(2*n-1) / max(l.Quota, smallest) }

// gains reports whether the total cost falls if one node gives a member or leader to another. The
// total cannot fall forever, so balancing ends.
func gains(from, to *load) bool { return from.Have > 0 && to.cost(to.Have+1) < from.cost(from.Have) }

// Fill levels of a node. A node below half of its quota gets members first, because balancing would
// otherwise have to move some there.
const (
	almostEmpty = iota
	belowQuota
	full
)

func (l *load) fill() int {
	switch have := float64(l.Have); {
	case have < l.Quota/2:
		return almostEmpty
	case have < l.Quota:
		return belowQuota
	}
	return full
}

const (
	// smallest is the precision of quotas. Smaller differences are rounding errors.
	smallest = 1e-6

	defaultTolerancePercent = 5
	// A node may always differ from its quota by the slack, but must have at least half of the
	// quota. So small differences cause no moves, and a new node does not stay empty.
	memberSlack = 2
	leaderSlack = 1
)

// setQuota sets the quota, and the bounds within which nothing moves.
func (l *load) setQuota(quota, tolerance, slack float64) {
	quota = math.Round(quota/smallest) * smallest
	slack = max(quota*tolerance, slack)
	l.Quota = quota
	l.max = int(max(quota+slack, math.Ceil(quota)))
	l.min = int(math.Ceil(min(quota-min(slack, quota/2), math.Floor(quota))))
}

func (p *Policy) tolerance() float64 {
	if p.TolerancePercent <= 0 {
		return defaultTolerancePercent / 100.
	}
	return float64(p.TolerancePercent) / 100
}

// setQuotas sets how many members each node should have. It assumes that every group is spread over
// the zones as evenly as their nodes allow, and by weight within these limits. All groups with the
// same number of replicas and the same required labels contribute the same.
//
// Groups with required labels come first. The others then fill the nodes that have less.
func (m *model) setQuotas() {
	for _, z := range m.zones {
		z.nodes, z.weight = nil, 0
	}
	for _, n := range m.nodes {
		if n.State == Active || n.State == Suspect || n.State == Joining && n.members.Have > 0 {
			n.zone.nodes = append(n.zone.nodes, n)
			n.zone.weight += n.weight()
		}
	}
	quotas, nothing := make([]float64, len(m.nodes)), make([]float64, len(m.nodes))
	for _, n := range m.nodes {
		quotas[n.index] = float64(n.unfit)
	}
	slices.SortFunc(m.classes[1:], func(a, b *class) int {
		return cmp.Or(cmp.Compare(a.require, b.require), cmp.Compare(a.preferLeader, b.preferLeader), cmp.Compare(a.typeName, b.typeName))
	})
	for _, c := range m.classes[1:] {
		zones := m.zonesOf(c)
		for _, replicas := range slices.Sorted(maps.Keys(c.sizes)) {
			m.addQuotas(quotas, nothing, zones, replicas, float64(c.sizes[replicas]))
		}
	}
	sizes := m.classes[0].sizes
	members := 0.
	for replicas, groups := range sizes {
		members += float64(replicas * groups)
	}
	taken := slices.Clone(quotas)
	for _, replicas := range slices.Sorted(maps.Keys(sizes)) {
		part := make([]float64, len(taken)) // groups of each size make room for a part of what is taken
		for i := range taken {
			part[i] = taken[i] * float64(replicas*sizes[replicas]) / members
		}
		m.addQuotas(quotas, part, m.zones, replicas, float64(sizes[replicas]))
	}
	for _, n := range m.nodes {
		n.members.setQuota(quotas[n.index], m.policy.tolerance(), memberSlack)
	}
	m.setShares(bytes)
	m.setPartnerQuotas()
}

// zonesOf returns the zones with only those nodes that have the required labels of a class.
func (m *model) zonesOf(c *class) []*zone {
	var zones []*zone
	for _, z := range m.zones {
		some := &zone{name: z.name}
		for _, n := range z.nodes {
			if c.has(n) {
				some.nodes = append(some.nodes, n)
				some.weight += n.weight()
			}
		}
		if len(some.nodes) > 0 {
			zones = append(zones, some)
		}
	}
	return zones
}

// addQuotas adds each node's share of a number of groups that have the same number of replicas. taken is
// what nodes have already. The shares are chosen so that the sums are by weight, as far as possible.
func (m *model) addQuotas(quotas, taken []float64, zones []*zone, replicas int, groups float64) {
	nodes := 0
	for _, z := range zones {
		nodes += len(z.nodes)
	}
	replicas = min(replicas, nodes)
	limit := m.zoneLimit(zones, replicas)
	parts, inZones := make([]part, len(zones)), make([]float64, len(zones))
	for i, z := range zones {
		parts[i] = part{weight: z.weight, max: float64(min(limit, len(z.nodes))) * groups}
		if m.policy.MaxPerZone == 0 {
			parts[i].min = float64(min(limit-1, len(z.nodes))) * groups
		}
		for _, n := range z.nodes {
			inZones[i] += taken[n.index]
		}
	}
	for i, inZone := range divideBeside(float64(replicas)*groups, parts, inZones) {
		z := zones[i]
		parts, onNodes := make([]part, len(z.nodes)), make([]float64, len(z.nodes))
		for i, n := range z.nodes {
			parts[i], onNodes[i] = part{weight: n.weight(), max: groups}, taken[n.index]
		}
		for i, quota := range divideBeside(inZone, parts, onNodes) {
			quotas[z.nodes[i].index] += quota
		}
	}
}

// zoneLimit returns how many of a group's members a zone may have: the policy's limit, or a higher one
// if that does not leave room for all members. Without a policy it is the lowest limit that does.
func (m *model) zoneLimit(zones []*zone, replicas int) int {
	for limit := max(m.policy.MaxPerZone, 1); ; limit++ {
		room, largest := 0, 0
		for _, z := range zones {
			room += min(limit, len(z.nodes))
			largest = max(largest, len(z.nodes))
		}
		if room >= replicas || limit >= largest {
			return limit
		}
	}
}

// setLeaderQuotas divides the leaders among the nodes: by weight, and at most one
// for each member of a node. Nodes on which leaders should be, or must be, get at least those.
func (m *model) setLeaderQuotas(l leadership) {
	preferred := l.preferred.leaders(m)
	parts := make([]part, len(m.nodes))
	for i, n := range m.nodes {
		if n.State.keepsMembers() {
			parts[i] = part{weight: n.weight(), min: min(preferred[i]+float64(l.alone[n]), float64(n.members.Have)), max: float64(n.members.Have)}
		}
	}
	for i, quota := range divide(float64(l.groups), parts) {
		m.nodes[i].leaders.setQuota(quota, m.policy.tolerance(), leaderSlack)
	}
}

// part is one receiver in divide, with its weight and bounds.
type part struct{ weight, min, max float64 }

// divideBeside divides total among parts that have something already, so that the sums are by weight.
func divideBeside(total float64, parts []part, has []float64) []float64 {
	for i, h := range has {
		total += h
		parts[i].min += h
		parts[i].max += h
	}
	shares := divide(total, parts)
	for i, h := range has {
		shares[i] -= h
	}
	return shares
}

// divide divides total among the parts by weight. Parts that would be outside their bounds get the
// bound, and the others share the rest. This is repeated until no part is outside.
func divide(total float64, parts []part) []float64 {
	shares := make([]float64, len(parts))
	fixed := make([]bool, len(parts))
	for {
		weight := 0.
		for i, p := range parts {
			if !fixed[i] {
				weight += p.weight
			}
		}
		if weight == 0 {
			return shares
		}
		// Fix the parts that are above or those that are below, whichever differ more in total.
		over, under := 0., 0.
		for i, p := range parts {
			if !fixed[i] {
				shares[i] = total * p.weight / weight
				over += max(shares[i]-p.max, 0)
				under += max(p.min-shares[i], 0)
			}
		}
		if over+under < smallest {
			return shares
		}
		for i, p := range parts {
			switch {
			case fixed[i]:
				continue
			case over >= under && shares[i] >= p.max:
				shares[i] = p.max
			case over <= under && shares[i] <= p.min:
				shares[i] = p.min
			default:
				continue
			}
			fixed[i] = true
			total -= shares[i]
		}
	}
}
