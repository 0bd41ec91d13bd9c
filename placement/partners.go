package placement

import (
	"cmp"
	"math"
	"slices"
)

// This file counts the partners of each node, which are the nodes that share a group with it. See Policy.Partners.

// smallFleet is the largest number of nodes for which Policy.Partners has no effect.
const smallFleet = 9

// partners are the partners of one node.
type partners struct {
	counted bool      // false if the model does not use copysets
	list    []partner // by node.index
	unseen  int       // partners that are not among the model's nodes
	wanted  int       // up to this number, a new partner costs nothing
	limit   int       // above this number, groups move to end a partnership
}

type partner struct {
	*node
	groups int // that both nodes have
}

func (p *partners) count() int  { return len(p.list) + p.unseen }
func (p *partners) excess() int { return max(0, p.count()-p.limit) }

func (p *partners) find(n *node) (at int, found bool) {
	for end := len(p.list); at < end; {
		if middle := (at + end) / 2; p.list[middle].index < n.index {
			at = middle + 1
		} else {
			end = middle
		}
	}
	return at, at < len(p.list) && p.list[at].node == n
}

// shared returns how many groups the node shares with another one.
func (p *partners) shared(n *node) int {
	at, found := p.find(n)
	if !found {
		return 0
	}
	return p.list[at].groups
}

func (p *partners) add(n *node, groups int) {
	at, found := p.find(n)
	if !found {
		p.list = slices.Insert(p.list, at, partner{node: n})
	}
	p.list[at].groups += groups
	if p.list[at].groups == 0 {
		p.list = slices.Delete(p.list, at, at+1)
	}
}

// byGroups returns the partners, beginning with the one that shares the fewest groups.
func (p *partners) byGroups() []partner {
	return slices.SortedStableFunc(slices.Values(p.list), func(a, b partner) int {
		return cmp.Compare(a.groups, b.groups)
	})
}

// countPartners changes the number of groups that a node shares with each of some others.
func (n *node) countPartners(others []*node, by int) {
	if !n.partners.counted {
		return
	}
	n.bundles = nil
	for _, other := range others {
		n.partners.add(other, by)
		other.partners.add(n, by)
		other.bundles = nil
	}
}

// useCopysets turns copysets on if the policy asks for them and the fleet is large enough. unseen is the number of the
// fleet's nodes that are not in the model.
func (m *model) useCopysets(unseen int) {
	staying := unseen
	for _, n := range m.nodes {
		if n.State.keepsMembers() {
			staying++
		}
	}
	m.copysets = m.policy.Partners > 0 && staying > smallFleet
	for _, n := range m.nodes {
		n.partners.counted = m.copysets
	}
}

// enterSharing counts the partners that groups outside the model give to the nodes.
func (m *model) enterSharing(s *Sharing) {
	if !m.copysets || s == nil {
		return
	}
	m.partial = true
	for ids, shared := range s.pairs {
		a, b := m.byID[ids[0]], m.byID[ids[1]]
		switch {
		case a == nil && b == nil:
		case a == nil || b == nil:
			cmp.Or(a, b).partners.unseen++
		case a.State.keepsMembers() && b.State.keepsMembers():
			a.countPartners([]*node{b}, shared.groups)
		}
	}
}

// setPartnerQuotas sets how many partners each node should have. Larger groups need more, and so does a node that has
// more members than the average. The limit leaves room for the partners that a repair adds.
func (m *model) setPartnerQuotas() {
	if !m.copysets {
		return
	}
	groups, others := 0, 0
	for _, c := range m.classes {
		for replicas, number := range c.sizes {
			if replicas > 1 {
				groups, others = groups+number, others+number*(replicas-1)
			}
		}
	}
	members, nodes := 0., 0.
	for _, n := range m.nodes {
		if n.members.Quota > 0 {
			members, nodes = members+n.members.Quota, nodes+1
		}
	}
	usual := float64(max(m.policy.Partners, 2)) * max(1, float64(others)/float64(max(2*groups, 1)))
	for _, n := range m.nodes {
		wanted := int(math.Round(usual * max(1, n.members.Quota*nodes/max(members, smallest))))
		n.partners.wanted, n.partners.limit = wanted, wanted+wanted/2+1
	}
}

// strain is what a new member does to the numbers of partners.
type strain struct {
	pairs    int  // of nodes that become partners
	cost     int  // 0 if no node gets more partners than it should have
	overruns bool // a node gets more partners than its limit
}

const maxStrain = 1<<10 - 1

// strain returns what it costs if a node gets a member of g, in the place of from if that is not nil.
func (g *group) strain(from, to *node) (s strain) {
	if !to.partners.counted || g.has(to) {
		return s
	}
	charge := func(p *partners, more int) {
		s.cost = min(s.cost+max(0, p.count()+more-p.wanted), maxStrain)
		s.overruns = s.overruns || p.count()+more > p.limit
	}
	for _, other := range g.members {
		if other != from && to.partners.shared(other) == 0 {
			s.pairs++
			charge(&other.partners, 1)
			charge(&to.partners, s.pairs)
		}
	}
	return s
}

// copysetOrder ranks a node for a new member of g. The lowest order is best, and it is below 1<<copysetBits. A node
// that stays within its bounds comes first, then the lowest strain, and then the lowest fill.
func (g *group) copysetOrder(n *node, fill int) int {
	s := g.strain(nil, n)
	order := 0
	push := func(value, bits int) { order = order<<bits | min(value, 1<<bits-1) }
	// A new group can begin anywhere, so it does not take a node beyond its limit just to fill an empty one.
	push(oneIf(s.overruns && len(g.Members) == 0), 1)
	push(oneIf(n.members.Have >= n.members.max), 1)
	push(s.cost, 10)
	push(oneIf(s.pairs == 0), 1) // a node that has too few partners gets more
	push(fill, 8)
	if s.pairs == 0 {
		return order << 8
	}
	// New partners are ranked for the members instead of the group. Groups that are placed at the same time, and do
	// not know of each other, then agree on them.
	var members group
	for _, other := range g.members {
		members.hash += other.hash
	}
	push(int(members.score(n)>>56), 8)
	return order
}

const copysetBits = 29

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
