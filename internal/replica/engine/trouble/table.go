// Package trouble remembers, for operators, what keeps the groups of a node from working as expected. Any goroutine may use it.
package trouble

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

// A Trouble is something that keeps a group from working as this node's build expects. It lasts while the group is unloaded.
type Trouble struct {
	Kind        Kind
	Group, Type string
	Detail      string
}

// Kind says what a Trouble is about.
type Kind uint8

const (
	// StateMismatch: a stored object does not fit the type, so that calls are refused.
	StateMismatch Kind = iota
	// FieldsCarried: a stored object has fields that the type lacks. They are kept.
	FieldsCarried
	// NotAnObject: the type is an object, and the group cannot become one.
	NotAnObject
	// TimersWait: a build cannot run the commands of timers. Detail has their operations.
	TimersWait
	// FieldsDropped: the snapshot of a state machine had fields that the type lacks. Its next snapshot lacks them too.
	FieldsDropped
	// KeyChanged: the build gives stored rows other keys, so that their table refuses calls.
	KeyChanged
	// RowsUnreadable: a call has failed at stored rows that do not fit the type.
	RowsUnreadable
	troubleKinds
)

// maxTroubles is how many troubles of each kind a node remembers.
const maxTroubles = 1000

// Table has the troubles of one node. The zero value is empty.
type Table struct {
	mu     sync.Mutex
	byKind [troubleKinds]map[ident.GroupID]entry
	any    atomic.Bool // there has been one

	refused      map[ident.GroupID]LateTimer // the last timer of each group that was refused often
	failedTimers atomic.Int64
	lostTimers   [LossCauses]atomic.Int64

	failedMessages atomic.Int64
	droppedResults atomic.Int64

	beyondLimit []BeyondLimit // the newest last

	findings map[ident.GroupID][]Finding
}

// An entry is a Trouble in the table.
type entry struct {
	group, typeName, detail string
	until                   int64 // monotonic; 0 if it lasts until Set ends it
}

// Set records a member's trouble, or its end if detail is empty.
func (t *Table) Set(spec *durable.Spec, kind Kind, detail string) {
	if detail != "" || t.any.Load() {
		t.set(spec, kind, entry{detail: detail})
	}
}

func (t *Table) set(spec *durable.Spec, kind Kind, e entry) {
	t.any.Store(true)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byKind[kind], spec.Group)
	if e.detail == "" || len(t.byKind[kind]) == maxTroubles {
		return
	}
	if t.byKind[kind] == nil {
		t.byKind[kind] = make(map[ident.GroupID]entry)
	}
	e.group, e.typeName = spec.Name, spec.Type
	t.byKind[kind][spec.Group] = e
}

// Any reports whether there has ever been a trouble.
func (t *Table) Any() bool { return t.any.Load() }

// Forget removes the troubles of a group.
func (t *Table) Forget(g ident.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, some := range t.byKind {
		delete(some, g)
	}
	delete(t.findings, g)
}

// All returns the troubles of this node's members by kind and group, at most 1000 of each kind.
func (t *Table) All(now int64) (all []Trouble) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for kind, some := range t.byKind {
		maps.DeleteFunc(some, func(_ ident.GroupID, e entry) bool { return e.until != 0 && e.until < now })
		for _, e := range slices.SortedFunc(maps.Values(some), func(a, b entry) int { return strings.Compare(a.group, b.group) }) {
			all = append(all, Trouble{Kind(kind), e.group, e.typeName, e.detail})
		}
	}
	return all
}
