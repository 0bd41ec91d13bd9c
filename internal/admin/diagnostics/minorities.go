package diagnostics

import (
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// mostDoubted limits how many groups are examined because their nodes are heard, but do not answer in time. These nodes
// are most likely overloaded, and a question about each of a million groups would keep them so.
const mostDoubted = 10_000

// minorities knows the groups that lack a majority of their nodes. The zero value is ready for use.
type minorities struct {
	lost    minority // without the nodes that are not heard
	doubted minority // also without those that do not answer
}

// suspects returns the groups that may have no leader, ordered by identifier: those that a node reports, and those that
// lack a majority of their nodes. Other groups have a leader, or sleep and elect one when they are called.
func (l *minorities) suspects(
	c *catalog.Machine, table leaderTable, hears func(ident.NodeID) bool,
) (out []*catalog.Group) {
	var silent, absent []ident.NodeID
	for _, node := range c.Nodes() {
		heard := hears(node.ID)
		if !heard {
			silent = append(silent, node.ID)
		}
		if !heard || slices.Contains(table.unresponsive, node.ID) {
			absent = append(absent, node.ID)
		}
	}
	if len(absent) == len(silent) {
		absent = nil
	}
	ids := slices.Concat(table.leaderless, l.lost.find(c, silent, math.MaxInt), l.doubted.find(c, absent, mostDoubted))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if g, ok := c.GroupByID(id); ok {
			out = append(out, g)
		}
	}
	return stillNamed(c, out)
}

// none reports whether no group lacked its majority at the last look.
func (l *minorities) none() bool { return l.lost.isEmpty() && l.doubted.isEmpty() }

// A minority has the groups that lack a majority without some nodes. Only the first look after other nodes are gone
// goes through all groups, and the next ones through those that have changed.
type minority struct {
	mu     sync.Mutex
	of     *catalog.Machine
	gone   []ident.NodeID
	index  uint64 // of the catalog: later changes were not looked at
	groups map[ident.GroupID]bool
}

// find returns the groups, in no order. A look through all of them stops once it has found limit.
func (l *minority) find(c *catalog.Machine, gone []ident.NodeID, limit int) []ident.GroupID {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(gone) == 0 {
		l.of, l.groups = nil, nil
		return nil
	}
	lost := func(g *catalog.Group) bool {
		return !hasMajority(g, func(id ident.NodeID) bool { return !slices.Contains(gone, id) })
	}
	changed, _, index, complete := c.Changes(l.index)
	if l.of != c || !slices.Equal(l.gone, gone) || !complete {
		l.of, l.gone, l.index, l.groups = c, gone, c.Index(), make(map[ident.GroupID]bool)
		for g := range c.EachGroup() {
			if len(l.groups) == limit {
				break
			}
			if lost(g) {
				l.groups[g.ID] = true
			}
		}
		return slices.Collect(maps.Keys(l.groups))
	}
	for _, id := range changed {
		if g, exists := c.GroupByID(id); exists && lost(g) {
			l.groups[id] = true
		} else {
			delete(l.groups, id)
		}
	}
	l.index = index
	return slices.Collect(maps.Keys(l.groups))
}

func (l *minority) isEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.groups) == 0
}
