package placement

import "github.com/raftfleet/raftfleet/internal/base/ident"

// urgency says what the next failure does to a group that a plan changes. Few groups move at a time, and in a large fleet the others wait for
// hours, so the order of a plan decides what a failure costs. Groups of the same urgency are in the order of [Kind]: what is missing comes
// first, then what somebody waits for, then what only makes the fleet better. Members with damaged data are in no plan. The planner replaces
// them before it begins with one, because their groups have no member to spare either.
type urgency int

const (
	// losesState: the group should have several members and has one. The next disk that fails takes its state along.
	losesState urgency = iota
	// leavesWhole: all running members of the group are on nodes that drain. Its state goes with them if they do not wait
	// for the move.
	leavesWhole
	// leavesMinority: the group has no majority without the nodes that drain.
	leavesMinority
	// stops: the next node that fails leaves the group without a majority, and the change prevents that.
	stops
	// others survive the next failure. So a drain, where an operator waits until the node is empty, delays no group that does not.
	others
)

func (m *model) urgencyOf(g *group, t *Target) urgency {
	total, alive := m.count(g.voters())
	_, then := m.count(t.Members) // a dead node that no other can replace stays
	draining, staying := m.countDraining(g.voters())
	switch {
	case alive == 1 && then > 1:
		return losesState
	case draining > 0 && staying == 0:
		return leavesWhole
	case draining > 0 && 2*staying <= total:
		return leavesMinority
	case (then > alive || 2*(then-1) > len(t.Members)) && 2*(alive-1) <= total:
		return stops
	}
	return others
}

// countDraining returns how many of some nodes drain, and how many run and stay.
func (m *model) countDraining(nodes []ident.NodeID) (draining, staying int) {
	for _, id := range uniqueSorted(nodes) {
		switch n := m.byID[id]; {
		case n == nil:
		case n.State == Draining, n.State == Inactive:
			draining++
		case n.State == Active, n.State == Joining:
			staying++
		}
	}
	return draining, staying
}
