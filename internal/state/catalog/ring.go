package catalog

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// ringSize is how many changed records are remembered. A plan of a million groups takes seconds, in each of which thousands may begin.
const ringSize = 16384

// ring remembers which records changed last. It is not part of the state: after
// a restart or a restored snapshot it is empty.
type ring struct {
	entries []change // the last one is at (next-1) modulo len(entries)
	next    int
	pending int    // changes of the log entry that is being applied
	floor   uint64 // all changes after this index are in the ring
}

type change struct {
	index uint64
	group ident.GroupID // 0 if a node changed
	node  ident.NodeID

	before, after *Membership // whose nodes get the change in their feeds; each may be nil
}

func newRing(size int) ring { return ring{entries: make([]change, size)} }

func (r *ring) group(id ident.GroupID) { r.add(change{group: id}) }
func (r *ring) node(id ident.NodeID)   { r.add(change{node: id}) }

// record adds the change of a group's record. old may be nil.
func (r *ring) record(old, g *Group) {
	c := change{group: g.ID, after: g.Membership}
	if old != nil {
		c.before = old.Membership
	}
	r.add(c)
}

func (r *ring) ended(e *Ended) {
	members := make([]Member, len(e.Nodes))
	for i, node := range e.Nodes {
		members[i].Node = node
	}
	r.add(change{group: e.ID, after: &Membership{Target: members, Progress: nobody.Progress}})
}

// concerning returns the groups of a node that changed after index, including pending changes, and how many changes
// it has examined.
func (r *ring) concerning(node ident.NodeID, index uint64) (groups []ident.GroupID, examined int, complete bool) {
	if index < r.floor || r.pending > len(r.entries) {
		return nil, 0, false
	}
	for ; examined < min(r.next, len(r.entries)); examined++ {
		c := &r.entries[(r.next-1-examined)%len(r.entries)]
		if examined >= r.pending && c.index <= index {
			break
		}
		if c.before.concerns(node) || c.after.concerns(node) {
			groups = append(groups, c.group)
		}
	}
	return groups, examined, true
}

func (r *ring) add(c change) {
	slot := &r.entries[r.next%len(r.entries)]
	r.floor = max(r.floor, slot.index)
	*slot = c
	r.next++
	r.pending++
}

// end sets the index of the pending changes, after their log entry was applied. If an entry has
// more changes than fit into the ring, the changes up to that entry are no longer known.
func (r *ring) end(index uint64) {
	if r.pending > len(r.entries) {
		r.floor, r.pending = index, len(r.entries)
	}
	for ; r.pending > 0; r.pending-- {
		r.entries[(r.next-r.pending)%len(r.entries)].index = index
	}
}

// reset removes all changes. Those up to index are then unknown.
func (r *ring) reset(index uint64) {
	clear(r.entries)
	r.next, r.pending, r.floor = 0, 0, index
}

// since returns the records that changed after index, each once, ordered by identifier. It omits
// pending changes, because their log entry may have more.
func (r *ring) since(index uint64) (groups []ident.GroupID, nodes []ident.NodeID, complete bool) {
	if index < r.floor {
		return nil, nil, false
	}
	for i := r.next - r.pending - 1; i >= max(0, r.next-len(r.entries)); i-- {
		c := r.entries[i%len(r.entries)]
		if c.index <= index {
			break
		}
		if c.group != 0 {
			groups = append(groups, c.group)
		} else {
			nodes = append(nodes, c.node)
		}
	}
	slices.Sort(groups)
	slices.Sort(nodes)
	return slices.Compact(groups), slices.Compact(nodes), true
}
