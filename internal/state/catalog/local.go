package catalog

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

const (
	// GroupName is the name of the catalog's own group. No other group can have it.
	GroupName = "catalog"
	// TypeName is the type of that group.
	TypeName = "raftfleet.catalog"
)

// GroupConfig is how the catalog's group runs. It never sleeps: every node follows it.
var GroupConfig = group.Config{SleepAfter: -1, MaxCommandBytes: 8 << 20, SnapshotLeast: 1 << 20}

// Local is what this node has of the catalog: a holder's copy, or a subscriber's view. The zero value has
// neither. It is the group's type: register it with the engine.
type Local struct {
	machine  atomics.Pointer[Machine]
	followed atomic.Uint64
	next     atomics.Pointer[Machine] // a complete copy of a catalog that this node does not follow yet
	indexes  atomics.Pointer[indexView]

	copy       atomics.Pointer[Machine] // of this node's member, also while machine is a subscriber's view
	standing   atomics.Pointer[Standing]
	registered atomics.Pointer[[]ident.NodeID] // the last result of BeyondMembers
	switching  sync.Mutex                      // held to replace machine, and to advance a view
	// Changes is raised when the copy changes, or when the node gets one.
	Changes scheduler.Signal
}

// Group returns the GroupID of the catalog that this node follows. It becomes higher when the catalog is recovered. The copy may be
// that of the previous catalog for a while.
func (l *Local) Group() ident.GroupID { return max(ident.GroupID(l.followed.Load()), ident.Catalog) }

// Follow makes this node follow the catalog that replaced the one before.
func (l *Local) Follow(id ident.GroupID) {
	l.followed.Store(uint64(id))
	if next := atomics.Load(&l.next); next != nil && next.ID() == id {
		l.publish(next)
	}
	l.Changes.Raise()
}

// Current returns the copy if it is of the catalog that this node follows. Nothing must be decided from an earlier one.
func (l *Local) Current() *Machine {
	if c := l.Load(); c != nil && c.ID() == l.Group() {
		return c
	}
	return nil
}

// publish makes m the copy, unless there is one of a later catalog. It replaces a view of the same catalog only through
// TakeCopy.
func (l *Local) publish(m *Machine) {
	l.switching.Lock()
	defer l.switching.Unlock()
	old := atomics.Load(&l.machine)
	if old != nil && old.ID() > m.ID() {
		return
	}
	atomics.Store(&l.copy, m)
	if old == nil || !old.Partial() || old.ID() < m.ID() {
		atomics.Store(&l.machine, m)
	}
}

// Drop forgets the copy of a catalog, or of an earlier one. A later one stays, and so does a subscriber's view.
func (l *Local) Drop(id ident.GroupID) {
	l.switching.Lock()
	defer l.switching.Unlock()
	for _, place := range [...]*atomics.Pointer[Machine]{&l.machine, &l.copy, &l.next} {
		if old := atomics.Load(place); old != nil && !old.Partial() && old.ID() <= id {
			atomics.CompareAndSwap(place, old, nil)
		}
	}
}

// Load returns the copy, or nil while the node has none, as on a subscriber. The copy continues to change, and may
// later be replaced by another one. Code that does not need the whole table uses View.
func (l *Local) Load() *Machine {
	if m := atomics.Load(&l.machine); m != nil && !m.Partial() {
		return m
	}
	return nil
}

// Changed returns a channel that is closed by the next change.
func (l *Local) Changed() scheduler.Event { return l.Changes.Wait() }

// Swap replaces the copy by m and returns the previous one. It is for tests.
func (l *Local) Swap(m *Machine) *Machine { return atomics.Swap(&l.machine, m) }

// TypeName implements group.Type.
func (l *Local) TypeName() string { return TypeName }

// Recovered returns the type of catalogs that replaced another one. They begin without content, see NewRecovered.
func (l *Local) Recovered() group.Type { return recoveredType{l} }

// RecoveredTypeName is the name of that type.
const RecoveredTypeName = TypeName + ".recovered"

type recoveredType struct{ *Local }

func (recoveredType) TypeName() string     { return RecoveredTypeName }
func (recoveredType) Detached() group.Type { return recoveredType{new(Local)} }
func (t recoveredType) NewMachine() group.Machine {
	return &localMachine{local: t.Local, machine: NewRecovered()}
}

// Detached implements applier.DetachableType: the machines of the result do not become this node's copy.
func (l *Local) Detached() group.Type { return new(Local) }

// NewMachine implements group.Type.
func (l *Local) NewMachine() group.Machine { return &localMachine{local: l, machine: New()} }

// localMachine publishes its copy in Local only when it has content and the node follows its catalog. An empty copy would mean that no
// group exists. While a recovered catalog replaces another one, a node has members of both.
type localMachine struct {
	local   *Local
	machine *Machine
	publish sync.Once
}

func (m *localMachine) changed() {
	if !m.machine.Complete() {
		return
	}
	if m.machine.ID() > m.local.Group() {
		atomics.Store(&m.local.next, m.machine)
		return
	}
	m.publish.Do(func() { m.local.publish(m.machine) })
	m.local.announce()
}

func (m *localMachine) Apply(meta group.Meta, command []byte) ([]byte, error) {
	result, err := m.machine.ApplyUnder(meta.Rules, meta.Index, meta.Time.UnixNano(), command)
	return EncodeAnswer(result, err), nil
}

// AppliedUpTo implements group.IndexedMachine.
func (m *localMachine) AppliedUpTo(index uint64) {
	m.machine.AppliedUpTo(index)
	m.changed()
}

func (m *localMachine) Query([]byte) ([]byte, error) {
	return nil, errors.New("the catalog is read from the local copy")
}

func (m *localMachine) Snapshot() (func(io.Writer) error, error) { return m.machine.Snapshot(), nil }

func (m *localMachine) Restore(r io.Reader) error {
	if err := m.machine.Restore(r); err != nil {
		return err
	}
	m.changed()
	return nil
}
