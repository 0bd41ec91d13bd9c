package placement

import (
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Skew describes how evenly the current targets load the fleet.
type Skew struct {
	Nodes []NodeLoad // by identifier
	Zones []ZoneLoad // by name

	BelowReplicas int // groups with fewer living members than replicas
	TooFewZones   int // groups with living members in fewer zones than possible

	Exposure Exposure
}

// NodeLoad is how a node is loaded.
type NodeLoad struct {
	Node
	Members, Leaders Load
	// Usage is what its members and leaderships need, and UsageQuota its fair part. A field of that is 0 if no group has a Usage with it.
	Usage, UsageQuota Usage
}

// ZoneLoad is the sum over the nodes of a zone.
type ZoneLoad struct {
	Zone             string
	Nodes, Weight    int // of the nodes that have a quota
	Members, Leaders Load
}

// Skew returns how evenly the current targets load the fleet.
func (in Input) Skew() Skew {
	return SkewOf(in.Nodes, func(yield func(Group, int) bool) {
		for _, g := range in.Groups {
			if !yield(g, 1) {
				return
			}
		}
	}, in.Policy)
}

// SkewOf returns how evenly the current targets of groups load the nodes. It makes no plan and keeps no group, so that it is fast with
// very many groups. Each comes with the number of groups that are like it except for ID and Name. This number must be 1 if it requires labels or has a Usage.
// Those groups should come in the order of their names, like in a plan: if too few nodes have the labels, the quotas depend on it.
func SkewOf(nodes []Node, groups iter.Seq2[Group, int], policy Policy) Skew {
	policy.Partners = 0 // only a plan needs the model to count them
	m := newModel(Input{Nodes: nodes, Policy: policy})
	s := Skew{Nodes: make([]NodeLoad, len(m.nodes))}
	var leaders leadership
	var sharing Sharing
	var g group
	for current, number := range groups {
		g = m.newGroup(current, g.members[:0])
		m.enter(&g)
		g.class.sizes[g.Replicas] += number - 1
		for _, n := range g.members {
			n.hosted = n.hosted[:0] // only a plan needs it
			n.members.Have += number - 1
		}
		leaders.add(m, &g, number)
		sharing.Add(g.Members, number)
		living := 0
		for _, id := range g.Members {
			if n := m.byID[id]; n != nil {
				s.Nodes[n.index].Members.Have += number
				s.Nodes[n.index].Usage.Bytes += int64(number) * g.Usage.Or(policy.Typical).Bytes
				if n.State != Dead {
					living++
				}
			}
		}
		if n := m.byID[g.Leader]; n != nil {
			s.Nodes[n.index].Leaders.Have += number
			n.leaders.Have += number
			n.charge(&g, calls, 1)
		}
		if living < g.Replicas {
			s.BelowReplicas += number
		}
		if m.livingZones(&g) < m.possibleZones(&g) {
			s.TooFewZones += number
		}
	}
	s.Exposure = sharing.Exposure(nodes)
	m.setQuotas()
	m.setLeaderQuotas(leaders)
	m.setShares(calls)
	for i, n := range m.nodes {
		load := &s.Nodes[i]
		load.Node, load.Members.Quota, load.Leaders.Quota = n.Node, n.members.Quota, n.leaders.Quota
		load.Usage.Calls, load.UsageQuota = n.usage().Calls, Usage{int64(n.shares[bytes].quota), n.shares[calls].quota}
	}
	for _, z := range m.zones {
		sum := ZoneLoad{Zone: z.name, Nodes: len(z.nodes), Weight: int(z.weight)}
		for _, n := range s.Nodes {
			if n.Zone == z.name {
				sum.Members.add(n.Members)
				sum.Leaders.add(n.Leaders)
			}
		}
		if sum.Nodes > 0 || sum.Members.Have > 0 {
			s.Zones = append(s.Zones, sum)
		}
	}
	return s
}

func (l *Load) add(o Load) {
	l.Have += o.Have
	l.Quota += o.Quota
}

// livingZones counts the zones in which a group's current target has living members.
func (m *model) livingZones(g *group) int {
	zones := 0
	for i, id := range g.Members {
		n := m.living(id)
		if n != nil && !slices.ContainsFunc(g.Members[:i], func(id ident.NodeID) bool {
			before := m.living(id)
			return before != nil && before.zone == n.zone
		}) {
			zones++
		}
	}
	return zones
}

// living returns a node, or nil if it is dead or unknown.
func (m *model) living(id ident.NodeID) *node {
	if n := m.byID[id]; n != nil && n.State != Dead {
		return n
	}
	return nil
}

// possibleZones returns in how many zones a group should be.
func (m *model) possibleZones(g *group) int {
	perZone := max(m.policy.MaxPerZone, 1)
	return min((g.Replicas+perZone-1)/perZone, g.class.zones)
}
