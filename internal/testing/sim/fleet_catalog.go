package sim

import (
	"bytes"
	"io"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// catalogModel is a catalog as the first node that applied an entry has it. All others
// must get the same result.
type catalogModel struct {
	f       *fleetRun
	id      ident.GroupID
	machine *catalog.Machine
	applied []decision // in the order of the log
	before  decided
	held    held
	log     int64 // the log's time of the last decision
}

// catalogOf returns the model of a catalog. Each recovery begins another one.
func (f *fleetRun) catalogOf(id ident.GroupID) *catalogModel {
	l := f.former[id]
	if l == nil {
		l = &catalogModel{f: f, id: id, machine: catalog.New(), before: newDecided()}
		if id != ident.Catalog {
			l.machine = catalog.NewRecovered()
		}
		f.former[id] = l
	}
	return l
}

// decision is one command of the catalog, and its answer.
type decision struct {
	index         uint64
	command, told uint64
}

// watchCatalog wraps the catalog's type, to check what its machines do.
func (f *fleetRun) watchCatalog(n *node, t group.Type) group.Type {
	if !strings.HasPrefix(t.TypeName(), "raftfleet.catalog") {
		return t
	}
	return watched{t, f, n}
}

type watched struct {
	group.Type
	f *fleetRun
	n *node
}

func (t watched) NewMachine() group.Machine {
	return &watchedMachine{Machine: t.Type.NewMachine(), f: t.f, n: t.n}
}

// Detached implements applier.DetachableType.
func (t watched) Detached() group.Type { return t.Type.(applier.DetachableType).Detached() }

type watchedMachine struct {
	group.Machine
	f     *fleetRun
	n     *node
	index uint64
	count int // of what it has applied; negative after a snapshot was restored
}

// Apply implements group.Machine.
func (m *watchedMachine) Apply(meta group.Meta, b []byte) ([]byte, error) {
	answer, err := m.Machine.Apply(meta, b)
	f, l := m.f, m.f.catalogOf(meta.Group)
	f.result.Checked++
	if meta.Index < m.index {
		f.violate(Forward, "node %d applies entry %d of the catalog after %d", m.n.id, meta.Index, m.index)
	}
	all := l.applied
	if m.count < 0 {
		m.count = 0
		for m.count < len(all) && all[m.count].index <= m.index {
			m.count++
		}
	}
	m.index = meta.Index
	d := decision{meta.Index, xxhash.Sum64(b), mix(xxhash.Sum64(answer), uint64(meta.Time.UnixNano()))}
	m.count++
	switch {
	case m.count <= len(all):
		if all[m.count-1] != d {
			f.violate(OneCatalog, "node %d applies %+v as number %d to the catalog, others %+v", m.n.id, d, m.count, all[m.count-1])
		}
	case m.count == len(all)+1:
		l.applied = append(all, d)
		f.trace.add(d.command)
		l.decide(meta, b, answer)
	default:
		f.violate(OneCatalog, "node %d applies number %d to the catalog, nobody has %d", m.n.id, m.count, len(all)+1)
	}
	return answer, err
}

// AppliedUpTo passes on what the engine reports.
func (m *watchedMachine) AppliedUpTo(index uint64) {
	if whole, ok := m.Machine.(interface{ AppliedUpTo(uint64) }); ok {
		whole.AppliedUpTo(index)
	}
}

// decide applies a new decision to the run's own copy of the catalog, and records the
// groups that it adds and removes.
func (l *catalogModel) decide(meta group.Meta, b, answer []byte) {
	f, loaded := l.f, l.machine.Complete()
	result, err := l.machine.ApplyUnder(meta.Rules, meta.Index, meta.Time.UnixNano(), b)
	if !bytes.Equal(catalog.EncodeAnswer(result, err), answer) {
		f.violate(OneCatalog, "entry %d of the catalog comes to another answer when it is applied again", meta.Index)
	}
	l.machine.AppliedUpTo(meta.Index)
	l.log = meta.Time.UnixNano()
	if loaded {
		f.serves(l)
	}
	if loaded && l.id > f.catalog.id {
		f.follow(l)
	}
	if l != f.catalog {
		return // it is being loaded, or another one has replaced it
	}
	groups, nodes, _, _ := l.machine.Changes(meta.Index - 1)
	for _, id := range nodes {
		l.nodeDecided(id)
		if n, _ := l.machine.Node(id); n.Subscribes {
			f.result.Counts["changes of subscribers"]++
		}
	}
	for _, id := range groups {
		l.groupDecided(id)
	}
	l.settingsDecided(l.log)
	l.keptStates()
	if f.runbooks != nil {
		f.runbooks.decided(groups)
	}
	if f.plan.Log != nil {
		f.logf("the catalog decides at %d: %q: %v", meta.Index, b, err)
	}
}

// Restore implements group.Machine.
func (m *watchedMachine) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	copied := catalog.New()
	if err := copied.Restore(bytes.NewReader(b)); err != nil {
		return err
	}
	m.count, m.index = -1, copied.Index()
	return m.Machine.Restore(bytes.NewReader(b))
}

// addedGroup records a group that the catalog has added.
func (f *fleetRun) addedGroup(g *catalog.Group) {
	if g.Recovered == "" {
		f.mayAct(g.Name, "is created")
	} else if f.awaitsRestore() {
		f.cutRestore()
	}
	var first []engine.Peer
	for _, m := range g.First() {
		first = append(first, engine.Peer{Member: m.ID, Node: m.Node})
	}
	f.newGroup(g.ID, g.Name, first).kind = g.Type
}

// namedGroup records that a group has its name from now on.
func (f *fleetRun) namedGroup(g *catalog.Group) {
	n := f.nameOf(g.Name)
	if n == nil && f.program != nil { // a model does not know the names of shards
		n = &name{text: g.Name}
		f.names = append(f.names, n)
	}
	n.group, n.history, n.removing = g.ID, f.historyOf(g.Type), 0
	if n.history != nil { // a room has none
		n.history.removed = 0
	}
	f.result.Counts["groups"]++
}

// goneGroup records a group that the catalog has removed.
func (f *fleetRun) goneGroup(id ident.GroupID) {
	g := f.groupOf(id)
	if g == nil || g.removed {
		return
	}
	g.removed = true
	f.unnamedGroup(g)
}

// unnamedGroup records that a group does not have its name any more.
func (f *fleetRun) unnamedGroup(g *groupModel) {
	n := f.nameOf(g.name)
	if n == nil || n.group != g.id {
		return // it never served, or was an archive
	}
	n.group = 0
	if f.rooms != nil {
		f.rooms.gone(g.name)
	}
	if _, ended := f.catalog.machine.Ended(g.id); ended && f.tellers != nil && slices.Contains(f.tellers.names, n) {
		f.accountGoneBy = f.now + int64(endedStay)
	}
}
