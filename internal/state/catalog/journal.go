package catalog

import (
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/journal"
)

// The journal tells an incremental backup which records and unused names have changed since the index of its base.
// Unlike the ring, it has each of them only once, and so reaches far back. It is no part of the state, and exists only
// after a backup has asked for it.

// journalLimit is how many records and names the journal has at most.
const journalLimit = 500_000

// journalChange takes the ID of a record, or else a name that had or has an unused group.
func (m *Machine) journalChange(key journal.Key) {
	if m.journal != nil {
		m.journal.Note(key, m.seen)
	}
}

func (m *Machine) journalName(name string) { m.journalChange(journal.Key{Name: name}) }

// journalRecord leaves out changes that concern no backup, such as the progress of a move. old may be nil.
func (m *Machine) journalRecord(old, g *Group) {
	if m.journal == nil {
		return
	}
	if old == nil || old.Name != g.Name || old.Phase != g.Phase || *old.Spec != *g.Spec ||
		old.ConfiguredIndex != g.ConfiguredIndex || !slices.Equal(old.Configured(), g.Configured()) {
		m.journalChange(journal.Key{ID: uint64(g.ID)})
	}
}

// StartJournal returns the index since which the journal knows all changes. A subscriber's view has no journal.
func (m *Machine) StartJournal() (since uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.part != nil {
		return m.seen
	}
	if m.journal == nil {
		m.restartJournal()
	}
	return m.journal.Floor()
}

func (m *Machine) restartJournal() { m.journal = journal.New(journalLimit, m.seen) }

// Journaled returns at least what has changed after one position and up to a later index, or false if that is not
// known.
func (m *Machine) Journaled(since Position, upTo uint64) ([]journal.Key, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.journaled(since, upTo)
}

func (m *Machine) journaled(since Position, upTo uint64) ([]journal.Key, bool) {
	if m.journal == nil || since.Catalog != m.id() || m.index < upTo {
		return nil, false
	}
	keys, known := m.journal.Since(since.Index)
	return slices.Collect(keys), known
}

// ChangedRecords describes some groups, and the size of the fleet, at one moment.
type ChangedRecords struct {
	Index     uint64 // from which the next call continues
	Groups    []*Group
	Gone      []ident.GroupID
	Unused    []Listed
	NotUnused []string
	// OfType counts the groups that serve, are archived or are unused. UnusedOfType counts the last kind.
	OfType       map[string]int
	UnusedOfType map[string]int
}

// ChangedSince returns the records that have changed after a position, and those of some other keys and groups. It
// returns false if the changes are not known.
func (m *Machine) ChangedSince(
	since Position, others []journal.Key, groups []ident.GroupID,
) (r ChangedRecords, known bool) {
	ids := slices.Clone(groups)
	slices.Sort(ids) // most of the work is done before the lock
	ids = slices.Compact(ids)
	m.mu.RLock()
	defer m.mu.RUnlock()
	keys, known := m.journaled(since, since.Index)
	if !known {
		return r, false
	}
	r = ChangedRecords{Index: m.index, OfType: maps.Clone(m.ofType), UnusedOfType: maps.Clone(m.unusedOfType)}
	for _, others := range []map[string]int{m.endedOfType, m.loading} {
		for name, n := range others {
			add(r.OfType, name, -n)
		}
	}
	var names []string
	for _, key := range append(keys, others...) {
		if key.ID != 0 {
			ids = append(ids, ident.GroupID(key.ID))
		} else {
			names = append(names, key.Name)
		}
	}
	slices.Sort(ids)
	slices.Sort(names)
	r.Groups = make([]*Group, 0, len(ids))
	for _, id := range slices.Compact(ids) {
		if g, ok := m.groupWithID(id); ok {
			r.Groups = append(r.Groups, g)
		} else {
			r.Gone = append(r.Gone, id)
		}
	}
	for _, name := range slices.Compact(names) {
		if spec, ok := m.unusedNamed(name); ok {
			r.Unused = append(r.Unused, Listed{Name: name, Spec: spec})
		} else {
			r.NotUnused = append(r.NotUnused, name)
		}
	}
	return r, true
}

// WithoutMajority returns the groups of which the given nodes do not have most members. It visits no group while at
// most one other node has members, unless that is part of a group of one or two.
func (m *Machine) WithoutMajority(has func(ident.NodeID) bool) (groups []ident.GroupID) {
	m.mu.RLock()
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(m.members)), has)
	possible := len(others) > 1 || (len(others) == 1 && m.indispensable[others[0]] > 0)
	m.mu.RUnlock()
	if !possible {
		return nil
	}
	for g := range m.EachOnAny(others) {
		members := 0
		for _, one := range g.Configured() {
			if has(one.Node) {
				members++
			}
		}
		if 2*members <= len(g.Configured()) {
			groups = append(groups, g.ID)
		}
	}
	return groups
}
