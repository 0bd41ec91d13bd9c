package feed

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// MaxHolders is how many nodes of a large fleet hold the table: five voters and four standbys.
const MaxHolders = 9

// ChooseHolders returns the nodes that should hold the table. The voters come first. The standbys are spread over the
// zones, and stay where they are if that is as good. A holder that is only suspect keeps its place, so that a restart
// copies nothing.
func ChooseHolders(nodes []catalog.Node, s catalog.Standing, limit int) (chosen []ident.NodeID) {
	left := slices.DeleteFunc(slices.Clone(nodes), func(n catalog.Node) bool {
		return n.Member == 0 || !n.InService() || n.Subscribes && n.State != placement.Active
	})
	inZone := make(map[string]int)
	for len(chosen) < limit && len(left) > 0 {
		best := slices.MinFunc(left, func(a, b catalog.Node) int {
			votes := func(n *catalog.Node) bool { return !n.Subscribes && slices.Contains(s.Voters, n.ID) }
			return cmp.Or(prefer(a.ID == s.Leader, b.ID == s.Leader), prefer(votes(&a), votes(&b)),
				cmp.Compare(inZone[a.Zone], inZone[b.Zone]), prefer(!a.Subscribes, !b.Subscribes),
				cmp.Compare(a.Member, b.Member))
		})
		chosen = append(chosen, best.ID)
		inZone[best.Zone]++
		left = slices.DeleteFunc(left, func(n catalog.Node) bool { return n.ID == best.ID })
	}
	return chosen
}

// prefer orders true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
