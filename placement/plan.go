package placement

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Input is the input of a plan, all of it from one catalog index. It has each node and each group
// once, in any order. This package never changes it.
type Input struct {
	Nodes  []Node
	Groups []Group
	Policy Policy
}

// Group is one group with its current target.
type Group struct {
	ID       ident.GroupID
	Name     string         // rendezvous hashing ranks the nodes by it
	Replicas int            // members wanted; less than 1 is taken as 1
	Members  []ident.NodeID // of the current target; empty for a new group
	Leader   ident.NodeID   // preferred leader of the current target, 0 if none
	// Voters are the nodes of the members that vote now. They decide whether the group has
	// a quorum, and which members stay if too few nodes are left. Empty means the same as Members.
	Voters []ident.NodeID
	// Type is the type that a node must know to get a member, see Node.Types. Empty means that any node will do.
	Type string
	// Require has the labels that a node needs to get a member. Members on other nodes stay until a node that has the labels can
	// take them.
	Require Labels
	// PreferLeader has the labels that the leader's node should have. One member is on such a node if there is one.
	PreferLeader Labels
	// Home is the zone of the group's callers. Unless PreferLeader is set, the group prefers a leader there, and the members that groups have in
	// their homes are balanced over the nodes of each zone.
	Home string
	// InCooldown groups moved a short while ago. They are not moved for balance, only for
	// more urgent reasons.
	InCooldown bool
	// Usage is set for the few groups that are large or hot. For a field that is 0, Policy.Typical counts.
	Usage Usage
}

// Policy says how evenly members are spread. The zero value is the default.
type Policy struct {
	// MaxPerZone is how many members of a group a zone may have. Up to this number, members
	// are spread by weight, which suits zones of very different size. The limit is exceeded
	// if there are too few zones. 0 spreads every group over as many zones as possible, as
	// evenly as possible.
	MaxPerZone int
	// TolerancePercent is how far a node may be from its quota before anything moves.
	// 0 means 5.
	TolerancePercent int
	// Typical is the mean of the groups that have no Usage of their own.
	Typical Usage
	// Partners is the number of other nodes with which each node should share its groups. With few partners (copysets),
	// few pairs of failed nodes cost a group its majority, see [Exposure]. The number is for groups of three replicas
	// on a node with an average quota, and grows with both. Zones, labels, disks and balance come first. Groups move to
	// reduce the number only if a node has over one and a half times as many partners, plus one.
	//
	// 0 means that any nodes may share groups. That is always so in a fleet of up to nine nodes.
	Partners int
}

// Target is the new target of a group.
type Target struct {
	Group   ident.GroupID
	Members []ident.NodeID // by identifier
	Leader  ident.NodeID   // preferred leader, one of Members; 0 if none of them may lead
	Cause   Cause          // the most urgent one of the change
	ForLoad bool           // the leader changes because its node had too many calls
}

// Result is a plan.
type Result struct {
	Targets  []Target  // the groups that should change, the most urgent first
	Problems []Problem // problems that no change can solve
}

// Plan returns what should change.
func (in Input) Plan() Result {
	m := newModel(in)
	m.plan()
	return Result{Targets: m.targets(), Problems: m.problems()}
}

// maxRounds limits how often spread and balance alternate. More than two rounds are rare, because
// balance never makes a group's spread worse.
const maxRounds = 8

func (m *model) plan() {
	m.setQuotas()
	for _, g := range m.groups {
		m.repair(g)
		m.attract(g)
	}
	m.spreadAndBalance()
	m.assignLeaders()
}

func (m *model) spreadAndBalance() {
	m.makeRoom()
	for range maxRounds {
		spread, relieved := m.spread(), m.relieve(bytes)
		homes := m.balanceHomes()
		routed := m.balanceAmongPartners()
		balanced := m.balance()
		separated := m.reducePartners()
		if !spread && !relieved && !homes && !routed && !balanced && !separated {
			break
		}
	}
}

// targets returns the groups that the plan changed, the most urgent first.
func (m *model) targets() []Target {
	var by [others + 1][]Target
	needs := make(map[ident.GroupID]float64) // the heaviest group of a swap begins first, so that the next plan completes the swap
	for _, g := range m.groups {
		if t, changed := m.target(g); changed {
			if t.Cause.Kind == Size {
				needs[g.ID] = g.Usage.of(bytes)
			} else if t.ForLoad {
				needs[g.ID] = g.Usage.of(calls)
			}
			u := m.urgencyOf(g, &t)
			by[u] = append(by[u], t)
		}
	}
	all := []Target{}
	for _, targets := range by {
		slices.SortStableFunc(targets, func(a, b Target) int {
			return cmp.Or(cmp.Compare(a.Cause.Kind.order(), b.Cause.Kind.order()), cmp.Compare(needs[b.Group], needs[a.Group]))
		})
		all = append(all, targets...)
	}
	return all
}

// target returns a group's target in the plan, and whether it differs from the current one.
func (m *model) target(g *group) (Target, bool) {
	t := Target{Group: g.ID}
	if g.leader != nil {
		t.Leader = g.leader.ID
	}
	if g.noQuorum || !g.moved() && t.Leader == g.Leader {
		return t, false
	}
	t.Members, t.ForLoad = identifiers(g.members), g.forLoad && t.Leader != g.Leader
	gone, added := difference(g.Members, t.Members), difference(t.Members, g.Members)
	if len(gone)+len(added) == 0 {
		t.Cause = Cause{Kind: Lead, From: g.Leader, To: t.Leader}
	} else {
		t.Cause = Cause{Kind: g.cause, From: m.firstLost(gone), To: first(added)}
	}
	return t, true
}

// firstLost returns the first node in gone that cannot keep its members. If all can, it returns the
// first one.
func (m *model) firstLost(gone []ident.NodeID) ident.NodeID {
	for _, id := range gone {
		if n := m.byID[id]; n == nil || !n.State.keepsMembers() {
			return id
		}
	}
	return first(gone)
}

func first(ids []ident.NodeID) ident.NodeID {
	if len(ids) == 0 {
		return 0
	}
	return ids[0]
}

// difference returns the identifiers that are in a and not in b.
func difference(a, b []ident.NodeID) []ident.NodeID {
	var only []ident.NodeID
	for _, id := range a {
		if !slices.Contains(b, id) {
			only = append(only, id)
		}
	}
	return only
}
