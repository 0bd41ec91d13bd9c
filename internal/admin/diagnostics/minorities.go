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
//
// If complete is false, more than mostDoubted groups depend on nodes that do not answer, and any of the rest may have
// no leader too.
func (l *minorities) suspects(
	c *catalog.Machine, table leaderTable, hears func(ident.NodeID) bool,
) (out []*catalog.Group, complete bool) {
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
	lost, _ := l.lost.find(c, silent, math.MaxInt)
	doubted, complete := l.doubted.find(c, absent, mostDoubted)
	ids := slices.Concat(table.leaderless, lost, doubted)
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if g, ok := c.GroupByID(id); ok {
			out = append(out, g)
		}
	}
	return stillNamed(c, out), complete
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
	cut    bool // a group was left out because of the limit
	unused bool // no node was gone at the last look. The rest is kept, since a slow node may be gone again soon
}

// find returns at most limit groups, in no order, and whether these are all.
func (l *minority) find(c *catalog.Machine, gone []ident.NodeID, limit int) (groups []ident.GroupID, all bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unused = len(gone) == 0
	if l.unused {
		return nil, true
	}
	isThere := func(id ident.NodeID) bool { return !slices.Contains(gone, id) }
	look := func(g *catalog.Group) {
		switch {
		case hasMajority(g, isThere):
		case len(l.groups) < limit:
			l.groups[g.ID] = true
		default:
			l.cut = true
		}
	}
	changed, _, index, complete := c.Changes(l.index)
	if l.of != c || !slices.Equal(l.gone, gone) || !complete {
		l.of, l.gone, l.index, l.groups, l.cut = c, gone, c.Index(), make(map[ident.GroupID]bool), false
		for g := range c.EachGroup() {
			look(g)
			if l.cut {
				break
			}
		}
		return slices.Collect(maps.Keys(l.groups)), !l.cut
	}
	for _, id := range changed {
		delete(l.groups, id)
		if g, exists := c.GroupByID(id); exists {
			look(g)
		}
	}
	l.index = index
	return slices.Collect(maps.Keys(l.groups)), !l.cut
}

func (l *minority) isEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unused || len(l.groups) == 0 && !l.cut
}
