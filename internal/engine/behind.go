package engine

import (
	"maps"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// behindGroups knows the groups with a member here that fell asleep without some other members, because the nodes of these were gone. Such a
// member may lack entries, see consensus.Core.Behind. When its node is back, the group wakes up and sends it what it lacks. There may be very
// many such groups, so they wake a few at a time.
type behindGroups struct {
	mu    sync.Mutex
	nodes map[ident.GroupID][]uint64 // the nodes that were gone
	look  bool                       // a node is back or was lost since the last look at all groups
	back  []ident.GroupID            // what that look has found: a node of these is back
	again []ident.GroupID            // of those, the ones that could not be woken
}

// set records the nodes of the members that may lack entries. There are none while the group is awake.
func (b *behindGroups) set(g ident.GroupID, nodes []uint64, gone func(node uint64) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(nodes) == 0 {
		delete(b.nodes, g)
		return
	}
	if b.nodes == nil {
		b.nodes = make(map[ident.GroupID][]uint64)
	}
	b.nodes[g] = nodes
	if slices.ContainsFunc(nodes, func(node uint64) bool { return !gone(node) }) { // it is back since the member has asked
		b.look = true
	}
}

func (b *behindGroups) of(g ident.GroupID) []uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.nodes[g]
}

// lookAgain is called when a node is back, or was lost.
func (b *behindGroups) lookAgain() {
	b.mu.Lock()
	b.look = true
	b.mu.Unlock()
}

// retry has next return a group once more.
func (b *behindGroups) retry(g ident.GroupID) {
	b.mu.Lock()
	b.again = append(b.again, g)
	b.mu.Unlock()
}

// next returns at most n groups with a member that may lack entries and whose node is not gone.
func (b *behindGroups) next(n int, gone func(node uint64) bool) []ident.GroupID {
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

// wakeBehind wakes some groups with members that lack entries and are back. It leaves that to the leader if there is one. Without a quorum a
// group sleeps on. That can only change with a node, and then all are looked at again.
func (h *Host) wakeBehind() {
	for _, g := range h.behind.next(wakesPerTick*len(h.loops), h.gone) {
		if info, _ := h.Info(g); (info.Role == consensus.Leader || info.Leader == 0) && h.MayElect(g) {
			refuse := func(error) {
				if info, here := h.Info(g); here && info.Failed == nil {
					h.behind.retry(g) // a leader that forgot them would believe that they have its whole log
				} else {
					h.behind.set(g, nil, h.gone) // it is left to the next leader
				}
			}
			h.load(g, false, 0, func(err error) {
				if err != nil {
					refuse(err)
					return
				}
				h.onLoop(g, refuse, func(m *member) {
					m.core.Wake()
					m.core.AskForLeader()
				})
			})
		}
	}
}

// recallsBehind reports whether the next start must load a sleeping member, so that its group looks for members that lack entries. If the
// group has a leader, only the leader must.
func (m *member) recallsBehind() bool {
	info := m.info.Load()
	return (info.Role == consensus.Leader || info.Leader == 0) && m.host.behind.of(m.spec.Group) != nil
}
