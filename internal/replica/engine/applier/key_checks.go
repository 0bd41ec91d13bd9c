package applier

import (
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
)

// Once a leader has used a large table, it compares the rest of its rows with the key functions of this build, a step at a time. That needs no entry, and
// neither wakes nor loads a member. An object that is unloaded meanwhile goes on with its next call.

const (
	// keyCheckPause lies between two steps of a node, whatever their objects. A step takes about a millisecond.
	keyCheckPause = 10 * time.Millisecond
	// A node remembers the checks of so many objects with at least so many rows. Otherwise each load would repeat them.
	rememberedChecks, rememberedRows = 1 << 16, 32
)

// keyCheckMemory has the checks of the objects that a node has led.
type keyCheckMemory struct {
	mu      sync.Mutex
	byGroup map[ident.GroupID]*tables.KeyChecks
}

func (m *keyCheckMemory) of(g ident.GroupID) *tables.KeyChecks {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byGroup[g] == nil {
		if m.byGroup == nil || len(m.byGroup) == rememberedChecks {
			m.byGroup = make(map[ident.GroupID]*tables.KeyChecks)
		}
		m.byGroup[g] = new(tables.KeyChecks)
	}
	return m.byGroup[g]
}

// keyCheckQueue has the objects of a node that wait for a step, each at most once. An object that is unloaded and loaded again keeps its place.
type keyCheckQueue struct {
	mu      sync.Mutex
	order   []ident.GroupID
	waiting map[ident.GroupID]*Applier // nil once it has stopped
}

func (q *keyCheckQueue) add(a *Applier) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil { // no timer runs
		q.waiting = make(map[ident.GroupID]*Applier)
		q.pause(a.node)
	}
	if _, queued := q.waiting[a.spec.Group]; !queued {
		q.order = append(q.order, a.spec.Group)
	}
	q.waiting[a.spec.Group] = a
}

// release lets go of an applier that has stopped.
func (q *keyCheckQueue) release(a *Applier) {
	if !a.Leadership.checksKeys.Load() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting[a.spec.Group] == a {
		q.waiting[a.spec.Group] = nil
	}
}

func (q *keyCheckQueue) pause(n *Node) {
	n.Exec.AfterFunc(keyCheckPause, func() {
		if a := q.take(n); a != nil {
			a.Do((*Worker).checkKeys)
		}
	})
}

// take returns the first applier that has not stopped, and begins the next pause. It returns nil if none is left.
func (q *keyCheckQueue) take(n *Node) *Applier {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.order) > 0 {
		a := q.waiting[q.order[0]]
		delete(q.waiting, q.order[0])
		if q.order = q.order[1:]; a != nil {
			q.pause(n)
			return a
		}
	}
	q.order, q.waiting = nil, nil
	return nil
}

// resumeKeyChecks runs on the apply worker when the member begins or ceases to lead.
func (ld *Leadership) resumeKeyChecks() {
	if ld.keysReported.Swap(false) {
		ld.a.node.Troubles.Set(ld.a.spec, trouble.KeyChanged, "")
	}
	s := &ld.a.state
	if !ld.a.leading || s.Build.Schema() == nil {
		return
	}
	if s.Object.Rows().Total().Rows >= rememberedRows {
		s.Object.UseKeyChecks(ld.a.node.keyChecks.of(ld.a.spec.Group))
	}
	ld.followKeyChecks() // a call that came with the election may have begun a check already
}

// followKeyChecks reports what the checks have found, and schedules their next step. It runs on the apply worker, or while machineMu is held.
func (ld *Leadership) followKeyChecks() {
	unfinished, found := ld.a.state.Object.KeyStatus()
	if found != nil {
		ld.keysReported.Store(true)
		ld.a.node.Troubles.Set(ld.a.spec, trouble.KeyChanged, found.Detail())
	} else if !unfinished && ld.keysReported.Load() && ld.keysReported.Swap(false) {
		ld.a.node.Troubles.Set(ld.a.spec, trouble.KeyChanged, "")
	}
	if unfinished && !ld.checksKeys.Swap(true) {
		ld.a.node.keyQueue.add(ld.a)
	}
}

func (w *Worker) checkKeys() {
	a := (*Applier)(w)
	if a.Leadership.checksKeys.Store(false); !a.leading {
		return
	}
	if a.state.CheckKeys(); a.state.Object.RowsErr() == nil { // a failed read looks like a missing index entry
		a.Leadership.followKeyChecks()
	}
}
