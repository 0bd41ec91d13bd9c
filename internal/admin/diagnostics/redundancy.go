package diagnostics

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// redundantReplicas is the smallest number of replicas that survives a failure.
const redundantReplicas = 3

// isBareMajority reports whether the working voters are a majority, but would not be after one more failure.
func isBareMajority(working, voters int) bool { return working == voters/2+1 }

// wantsRedundancy reports whether a group is in use and meant to survive a failure.
func wantsRedundancy(g *catalog.Group) bool {
	return g.Replicas >= redundantReplicas && g.Phase != catalog.Archived && !g.Lingers()
}

// atRisk reports whether a group has lost its redundancy, but still has a majority.
func atRisk(g *catalog.Group, works func(ident.NodeID) bool) bool {
	working := 0
	for _, m := range g.Configured() {
		if works(m.Node) {
			working++
		}
	}
	return wantsRedundancy(g) && isBareMajority(working, len(g.Configured()))
}

// votersAtRisk is atRisk for the members that a leader reports.
func votersAtRisk(members []view.Member) bool {
	working, voters := 0, 0
	for _, m := range members {
		if m.Role == "learner" {
			continue
		}
		voters++
		if !m.Unresponsive {
			working++
		}
	}
	return isBareMajority(working, voters)
}

// riskCounter counts the groups at risk. It reads the groups of the missing nodes again only when those nodes have
// changed, or when the catalog no longer lists the changes since the last count. The zero value is ready for use.
type riskCounter struct {
	mu     sync.Mutex
	of     *catalog.Machine
	gone   []ident.NodeID
	index  uint64 // of the catalog at the last count
	groups groupSet
}

func (r *riskCounter) count(c *catalog.Machine, table leaderTable, hears func(ident.NodeID) bool) int {
	var gone []ident.NodeID
	for id, members := range c.Members() {
		if members > 0 && (!hears(id) || slices.Contains(table.unresponsive, id)) {
			gone = append(gone, id)
		}
	}
	slices.Sort(gone)
	runs := func(id ident.NodeID) bool { return !slices.Contains(gone, id) }

	r.mu.Lock()
	defer r.mu.Unlock()
	changed, _, index, complete := c.Changes(r.index)
	if r.of != c || !slices.Equal(r.gone, gone) || !complete {
		r.groups, changed = make(groupSet), nil
		for _, g := range c.Unsettled() { // includes all groups with too few members
			r.groups.set(g.ID, atRisk(g, runs))
		}
		for g := range c.EachOnAny(gone) {
			r.groups.set(g.ID, atRisk(g, runs))
		}
	}
	r.of, r.gone, r.index = c, gone, index
	for _, id := range changed {
		g, exists := c.GroupByID(id)
		r.groups.set(id, exists && atRisk(g, runs))
	}

	total := r.groups.len()
	for id, failed := range table.failedOn { // the catalog does not know about failed members
		if r.groups.has(id) {
			total--
		}
		works := func(node ident.NodeID) bool { return runs(node) && !slices.Contains(failed, node) }
		if g, exists := c.GroupByID(id); exists && atRisk(g, works) {
			total++
		}
	}
	return total
}

// groupSet is a sparse bitmap. Group IDs are consecutive, so a million of them take less than a megabyte.
type groupSet map[ident.GroupID]uint64

func (s groupSet) has(id ident.GroupID) bool { return s[id/64]&(1<<(id%64)) != 0 }

func (s groupSet) set(id ident.GroupID, present bool) {
	word, bit := id/64, uint64(1)<<(id%64)
	switch {
	case present:
		s[word] |= bit
	case s[word]&^bit == 0:
		delete(s, word)
	default:
		s[word] &^= bit
	}
}

func (s groupSet) len() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}
