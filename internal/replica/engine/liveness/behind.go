package liveness

import (
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/barging"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Behind knows the groups with a member here that fell asleep without some other members, because the nodes of these
// were gone. Such a member may lack entries, see consensus.Core.Behind. When its node is back, it must get them. There
// may be very many such groups, so Next hands them out a few at a time.
type Behind struct {
	mu      barging.RWMutex
	nodes   map[ident.GroupID][]uint64 // the nodes that were gone
	notes   map[ident.GroupID][]byte   // see SetNote
	count   map[uint64]int             // how many groups list each node
	look    bool                       // some group has come to need Next since the last look at all groups
	restart bool                       // a node is back or was lost, so the order of back is out of date
	again   []ident.GroupID            // see Retry

	back []ident.GroupID // what is left of the last look; it belongs to the caller of Next
}

// Set records the nodes of the members that may lack entries. There are none while the group is awake.
func (b *Behind) Set(g ident.GroupID, nodes []uint64, gone func(node uint64) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.notes, g)
	for _, node := range b.nodes[g] {
		b.count[node]--
		if b.count[node] == 0 {
			delete(b.count, node)
		}
	}
	if len(nodes) == 0 {
		delete(b.nodes, g)
		if len(b.nodes) == 0 {
			b.nodes, b.notes = nil, nil // a map never gets smaller
		}
		return
	}
	if b.nodes == nil {
		b.nodes, b.count = make(map[ident.GroupID][]uint64), make(map[uint64]int)
		b.notes = make(map[ident.GroupID][]byte)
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
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.nodes[g]
}

// SetNote keeps the outlook of a leader that is unloaded while some members are behind, until the next Set.
func (b *Behind) SetNote(g ident.GroupID, note []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.nodes[g] != nil && note != nil {
		b.notes[g] = note
	}
}

// Note returns what SetNote has recorded, or nil.
func (b *Behind) Note(g ident.GroupID) []byte {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.notes[g]
}

// Noted returns how many groups have a note.
func (b *Behind) Noted() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.notes)
}

// Returned lists the groups of each node that is no longer gone, in ascending order.
func (b *Behind) Returned(gone func(node uint64) bool) map[uint64][]ident.GroupID {
	b.mu.Lock()
	nodes := slices.Collect(maps.Keys(b.count))
	b.mu.Unlock()
	out := make(map[uint64][]ident.GroupID)
	for _, node := range slices.DeleteFunc(nodes, gone) {
		out[node] = b.Lacking(node)
	}
	return out
}

// Backlog returns the nodes that are no longer gone and still lack entries, in ascending order, and the number of their
// groups. Its time does not depend on that number.
func (b *Behind) Backlog(gone func(node uint64) bool) (nodes []ident.NodeID, groups int) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for node, count := range b.count {
		if !gone(node) {
			nodes, groups = append(nodes, ident.NodeID(node)), groups+count
		}
	}
	slices.Sort(nodes)
	return nodes, groups
}

// Lacking returns the groups that fell asleep without a node, in ascending order.
func (b *Behind) Lacking(node uint64) []ident.GroupID {
	b.mu.RLock()
	groups := make([]ident.GroupID, 0, b.count[node])
	for g, nodes := range b.nodes {
		if slices.Contains(nodes, node) {
			groups = append(groups, g)
		}
	}
	b.mu.RUnlock()
	slices.Sort(groups)
	return groups
}

// LookAgain is called when a node is back, or was lost.
func (b *Behind) LookAgain() {
	b.mu.Lock()
	b.restart = true
	b.mu.Unlock()
}

// Retry has Next return a group once more.
func (b *Behind) Retry(g ident.GroupID) {
	b.mu.Lock()
	b.again = append(b.again, g)
	b.mu.Unlock()
}

// HasNext returns false if Next would return nothing. It must not run at the same time as Next.
func (b *Behind) HasNext() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.back)+len(b.again) > 0 || (b.look || b.restart) && len(b.nodes) > 0
}

// Next returns at most n groups with a member that may lack entries and whose node is not gone. Urgent groups come
// first. Only one goroutine may call it at a time.
func (b *Behind) Next(n int, gone func(node uint64) bool, urgent func(ident.GroupID) bool) []ident.GroupID {
	b.mu.Lock()
	looks := b.restart || b.look && len(b.back) == 0
	if looks || len(b.back) == 0 {
		b.back, b.again = b.again, nil
	}
	if looks {
		b.look, b.restart = false, false
	}
	b.mu.Unlock()
	if looks {
		all := slices.Concat(slices.Collect(maps.Values(b.Returned(gone)))...)
		slices.Sort(all)
		var later []ident.GroupID
		b.back = nil
		for _, g := range slices.Compact(all) {
			if urgent(g) {
				b.back = append(b.back, g)
			} else {
				later = append(later, g)
			}
		}
		b.back = append(b.back, later...)
	}
	n = min(n, len(b.back))
	next := b.back[:n]
	b.back = b.back[n:]
	return next
}
