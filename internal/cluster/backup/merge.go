package backup

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// mergedList makes one list of those of a sparse backup and its ancestors. The newest file that mentions a group
// decides. The zero value has seen no file.
type mergedList struct {
	entries  []Entry
	files    int
	complete bool                  // a file has listed all groups, so older ones add none
	at       map[ident.GroupID]int // where each mentioned group is in entries, or -1
	names    map[string]bool       // that were mentioned as unused or hidden
}

// decides reports whether the files so far say what has become of a group.
func (m *mergedList) decides(id ident.GroupID) bool {
	_, mentioned := m.at[id]
	return m.complete || mentioned
}

// add takes the list of the next older file.
func (m *mergedList) add(entries []Entry, listsAll bool) {
	if m.complete {
		return
	}
	m.files++
	if m.files == 1 && listsAll {
		m.entries, m.complete = entries, true
		return
	}
	if m.at == nil {
		m.at, m.names = make(map[ident.GroupID]int), make(map[string]bool)
	}
	for _, e := range entries {
		if e.Place == Unused || e.Place == Hidden {
			m.addNames(e, listsAll)
		} else {
			m.addGroup(e, listsAll)
		}
	}
	if m.complete = listsAll; m.complete {
		m.at, m.names = nil, nil
	}
}

func (m *mergedList) addGroup(e Entry, last bool) {
	at, mentioned := m.at[e.ID]
	switch {
	case mentioned && at >= 0:
		m.entries[at].completeFrom(&e)
		return
	case mentioned:
		return
	case m.files > 1 && e.Place == Removed:
		m.at[e.ID] = -1
		return
	case m.files > 1 && e.hasState():
		e.Place = InBase
	}
	if !last {
		m.at[e.ID] = len(m.entries)
	}
	m.entries = append(m.entries, e)
}

// completeFrom adds what a sparse list has left out, and an older entry of the group has.
func (e *Entry) completeFrom(older *Entry) {
	switch {
	case e.Place == Removed && e.Name == "":
		*e = removal(e.ID, older.Group)
	case e.Place == InBase && e.sums == nil && e.Sum == older.Sum:
		e.sums = older.sums
	}
}

func (m *mergedList) addNames(e Entry, last bool) {
	names := e.unusedNames()
	mentioned := func(name string) bool { return m.names[name] }
	if slices.ContainsFunc(names, mentioned) {
		names = slices.DeleteFunc(slices.Clone(names), mentioned)
		e.Group.Unused, e.packed = nil, nil
		for _, name := range names {
			e.AddUnused(name)
		}
	}
	if e.Place == Unused && len(names) > 0 {
		e.Name = names[0]
		m.entries = append(m.entries, e)
	}
	if !last {
		for _, name := range names {
			m.names[name] = true
		}
	}
}

// all returns the list, sorted by name. It leaves out removed groups that no file describes.
func (m *mergedList) all() []Entry {
	if m.files == 1 && m.complete {
		return m.entries
	}
	all := slices.DeleteFunc(slices.Clone(m.entries), func(e Entry) bool { return e.Place == Removed && e.Name == "" })
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
