package placement

import "github.com/raftfleet/raftfleet/internal/base/ident"

// Census counts what the current targets assign to the nodes. The catalog updates it with every
// change of a target, so that a new group can be placed without reading all others.
type Census struct {
	Groups  map[Shape]int        // groups by number of replicas and required labels
	Members map[ident.NodeID]int // members by node
	Leaders map[ident.NodeID]int // preferred leaders by node
	// Extra is what the groups with a Usage need of each node beyond Policy.Typical. It may be nil.
	Extra map[ident.NodeID]Usage
	// Sharing says which nodes are partners. Only Policy.Partners needs it.
	Sharing *Sharing
}

// Shape is what groups have in common that add the same to the quotas of nodes.
type Shape struct {
	Replicas int
	Require  Labels
}

// Place chooses the members and the preferred leader of one new group, by the same rules as a plan
// for all groups. So groups that are added one after another hardly have to move afterwards. It
// returns false if no node can take a member.
func Place(nodes []Node, census Census, g Group, policy Policy) (Target, bool) {
	m := newModel(Input{Nodes: nodes, Groups: []Group{g}, Policy: policy})
	m.prefers = libraryPrefers
	total := 1
	for shape, groups := range census.Groups {
		m.classOf(shape.Require, "", "").sizes[shape.Replicas] += groups
		total += groups
	}
	for _, n := range m.nodes {
		n.members.Have, n.leaders.Have = census.Members[n.ID], census.Leaders[n.ID]
		extra := census.Extra[n.ID]
		for r := range resources {
			n.shares[r].extra = extra.of(r)
			m.demands[r].uneven = m.demands[r].uneven || extra.of(r) > 0
		}
		n.stored = extra.of(bytes)
	}
	unseen := 0 // the caller may pass only the nodes that can take this group
	for id, members := range census.Members {
		unseen += oneIf(members > 0 && m.byID[id] == nil)
	}
	m.useCopysets(unseen)
	m.enterSharing(census.Sharing)
	m.setQuotas()
	added := m.groups[0]
	m.repair(added)
	m.attract(added)
	m.startAtHome(added)
	leaders := m.countLeaders()
	leaders.groups, leaders.alone = total, nil // the census does not know where the others are
	m.setLeaderQuotas(leaders)
	m.setShares(calls)
	added.chooseLeaders()
	if n := m.firstLeader(added); n != nil {
		added.lead(n)
	}
	return m.target(added)
}

// catchUpLimit is how many members or leaders a node may lack, beyond the tolerance, and still be filled up with new
// leaders.
const catchUpLimit = 8

// firstLeader is nextLeader for a new group. A node that is far below its quotas would lead every new group for a long
// time, and new groups are often the busy ones. So it only gets the same chance as the other members, and balancing
// fills it with older groups.
func (m *model) firstLeader(g *group) *node {
	next := m.nextLeader(g)
	if next == nil || max(next.members.min-next.members.Have, next.leaders.min-next.leaders.Have) <= catchUpLimit {
		return next
	}
	best := choice{node: next}
	for _, n := range g.members {
		if g.mayLead(n) && n.getsMembers() && n.overload(g, calls) == 0 {
			m.consider(&best, g, n, 0)
		}
	}
	return best.node
}
