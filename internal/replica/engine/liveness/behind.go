package liveness

import (
	"maps"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Behind knows the groups with a member here that fell asleep without some other members, because the nodes of these were gone. Such a
// member may lack entries, see consensus.Core.Behind. When its node is back, the group wakes up and sends it what it lacks. There may be very
// many such groups, so they wake a few at a time.
type Behind struct {
	mu    sync.Mutex
	nodes map[ident.GroupID][]uint64 // the nodes that were gone
	count map[uint64]int             // how many groups list each node
	look  bool                       // a node is back or was lost since the last look at all groups
	back  []ident.GroupID            // what that look has found: a node of these is back
	again []ident.GroupID            // of those, the ones that could not be woken
}

// Set records the nodes of the members that may lack entries. There are none while the group is awake.
func (b *Behind) Set(g ident.GroupID, nodes []uint64, gone func(node uint64) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, node := range b.nodes[g] {
		b.count[node]--
		if b.count[node] == 0 {
			delete(b.count, node)
		}
	}
	if len(nodes) == 0 {
		delete(b.nodes, g)
		return
	}
	if b.nodes == nil {
		b.nodes, b.count = make(map[ident.GroupID][]uint64), make(map[uint64]int)
	}
	for _, node := range nodes {
		b.count[node]++
	}
	b.nodes[g] = nodes
	if slices.ContainsFunc(nodes, func(node uint64) bool { return !gone(node) }) { // it is back since the member has asked
		b.look = true
	}
}

// Of returns what Set has recorded.
func (b *Behind) Of(g ident.GroupID) []uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.nodes[g]
}

// Returned lists the groups of each node that is no longer gone, in ascending order.
func (b *Behind) Returned(gone func(node uint64) bool) map[uint64][]ident.GroupID {
	out := make(map[uint64][]ident.GroupID)
	b.mu.Lock()
	for node, count := range b.count {
		if gone(node) {
			continue
		}
		groups := make([]ident.GroupID, 0, count)
		for g, nodes := range b.nodes {
			if slices.Contains(nodes, node) {
				groups = append(groups, g)
			}
		}
		out[node] = groups
	}
	b.mu.Unlock()
	for _, groups := range out {
		slices.Sort(groups)
	}
	return out
}

// LookAgain is called when a node is back, or was lost.
func (b *Behind) LookAgain() {
	b.mu.Lock()
	b.look = true
	b.mu.Unlock()
}

// Retry has Next return a group once more.
func (b *Behind) Retry(g ident.GroupID) {
	b.mu.Lock()
	b.again = append(b.again, g)
	b.mu.Unlock()
}

// Next returns at most n groups with a member that may lack entries and whose node is not gone.
func (b *Behind) Next(n int, gone func(node uint64) bool) []ident.GroupID {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.back) == 0 {
		if b.back, b.again = b.again, nil; b.look {
			b.back, b.look = slices.Sorted(maps.Keys(b.nodes)), false
		}
		b.back = slices.DeleteFunc(b.back, func(g ident.GroupID) bool {
			return !slices.ContainsFunc(b.nodes[g], func(node uint64) bool { return !gone(node) })
		})
	}
	n = min(n, len(b.back))
	next := b.back[:n]
	b.back = b.back[n:]
	return next
}
