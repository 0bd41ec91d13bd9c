package engine

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/ident"
)

// A Trouble is something that keeps a group from working as this node's build expects. It lasts while the group is unloaded.
type Trouble struct {
	Kind        TroubleKind
	Group, Type string
	Detail      string
}

// TroubleKind says what a Trouble is about.
type TroubleKind uint8

const (
	// StateMismatch: a stored object does not fit the type, so that calls are refused.
	StateMismatch TroubleKind = iota
	// FieldsCarried: a stored object has fields that the type lacks. They are kept.
	FieldsCarried
	// NotAnObject: the type is an object, and the group cannot become one.
	NotAnObject
	// TimersWait: a build cannot run the commands of timers. Detail has their operations.
	TimersWait
	// FieldsDropped: the snapshot of a state machine had fields that the type lacks. Its next snapshot lacks them too.
	FieldsDropped
	troubleKinds
)

// maxTroubles is how many troubles of each kind a node remembers.
const maxTroubles = 1000

type troubles struct {
	mu     sync.Mutex
	byKind [troubleKinds]map[ident.GroupID]Trouble
	any    atomic.Bool // there has been one
}

// set records a member's trouble, or its end if detail is empty.
func (t *troubles) set(m *member, kind TroubleKind, detail string) {
	if detail == "" && !t.any.Load() {
		return
	}
	t.any.Store(true)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byKind[kind], m.spec.Group)
	if detail == "" || len(t.byKind[kind]) == maxTroubles {
		return
	}
	if t.byKind[kind] == nil {
		t.byKind[kind] = make(map[ident.GroupID]Trouble)
	}
	t.byKind[kind][m.spec.Group] = Trouble{kind, m.spec.Name, m.spec.Type, detail}
}

func (t *troubles) forget(g ident.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, some := range t.byKind {
		delete(some, g)
	}
}

// Troubles returns the troubles of this node's members by kind and group, at most 1000 of each kind.
func (h *Host) Troubles() (all []Trouble) {
	h.troubles.mu.Lock()
	defer h.troubles.mu.Unlock()
	for _, some := range h.troubles.byKind {
		all = append(all, slices.SortedFunc(maps.Values(some), func(a, b Trouble) int { return strings.Compare(a.Group, b.Group) })...)
	}
	return all
}

// reportDrift records how the stored object differs from the type. The caller holds machineMu.
func (m *member) reportDrift() {
	a := &m.applyState
	drift := a.state.Drift()
	if a.drift.Load() == drift && (drift != nil || !m.host.troubles.any.Load()) {
		return
	}
	a.drift.Store(drift)
	var refused, carried string
	switch {
	case drift == nil:
	case drift.Commands != nil:
		refused = drift.Detail
	default:
		carried = drift.Detail
	}
	m.host.troubles.set(m, StateMismatch, refused)
	m.host.troubles.set(m, FieldsCarried, carried)
}

// reportHeld records which timers wait. It runs on the leader's event loop.
func (m *member) reportHeld() {
	var waiting []string
	if t := m.applyState.timerOperations.Load(); t != nil && m.applyState.sealed.Load() == 0 {
		waiting = t.waiting
	}
	if len(waiting) > 0 || m.reportedHeld {
		m.reportedHeld = len(waiting) > 0
		m.host.troubles.set(m, TimersWait, strings.Join(waiting, ", "))
	}
}
