package catalog

// A group that was added by AddGroups and that nobody has used yet is a row: a name, and a Spec that it shares with many others. It has
// no GroupID, no members and no place on any node, so nothing of it moves, fails or is elected. BeginGroups chooses its members and makes
// it a Group, in one command. So members never exist before their first configuration, which never changes.

// unusedRecord is the record of a group that nobody has used yet. It has no ID and no members.
func unusedRecord(name string, spec *Spec) *Group {
	return &Group{Name: name, Spec: spec, Membership: nobody, Rare: usual}
}

var nobody = &Membership{Progress: new(Progress)}

// Unused reports whether nobody has used the group yet. It then has no ID and no members.
func (g *Group) Unused() bool { return g.ID == 0 }

// CheckUsed returns an error if nobody has used the group yet.
func (g *Group) CheckUsed() error {
	if g.Unused() {
		return refuse(ErrRefused, "nobody has used group %q yet, so it has no members: call it first", g.Name)
	}
	return nil
}

func (m *Machine) unusedNamed(name string) (*Spec, bool) {
	row, ok := m.unused.Get(name)
	return row.Shared.spec, ok
}

// putUnused adds a row or replaces it.
func (m *Machine) putUnused(name string, spec *Spec) {
	if old, known := m.unused.Put(name, rowContent{Shared: common{spec: spec}}); known {
		m.countUnused(old.Shared.spec.Type, -1)
	}
	m.countUnused(spec.Type, 1)
	m.journalName(name)
}

func (m *Machine) dropUnused(name string) {
	if old, known := m.unused.Delete(name); known {
		m.journalName(name)
		m.countUnused(old.Shared.spec.Type, -1)
	}
}

func (m *Machine) countUnused(typeName string, by int) {
	add(m.ofType, typeName, by)
	add(m.unusedOfType, typeName, by)
}

// total is the number of groups that count for MaxGroups.
func (m *Machine) total() int {
	return m.groups.count() + m.apart.Len() + m.ended.Len() + m.unused.Len()
}

// Find returns the group that has a name, also if nobody has used it yet, see [Group.Unused].
func (m *Machine) Find(name string) (*Group, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.findLocked(name)
}

// FindAll is Find for several names at one moment. A name without a group has nil.
func (m *Machine) FindAll(names []string) []*Group {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := make([]*Group, len(names))
	for i, name := range names {
		all[i], _ = m.findLocked(name)
	}
	return all
}

func (m *Machine) findLocked(name string) (*Group, bool) {
	if g, ok := m.groupNamed(name); ok {
		return g, true
	}
	if spec, ok := m.unusedNamed(name); ok {
		return unusedRecord(name, spec), true
	}
	return nil, false
}

// IsUnused reports whether a name has a group that nobody has used yet.
func (m *Machine) IsUnused(name string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, unused := m.unusedNamed(name)
	return unused
}

// NumUnused returns the number of groups that nobody has used yet.
func (m *Machine) NumUnused() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.unused.Len()
}

// Listed is an entry in a list of all groups.
type Listed struct {
	Name string
	*Spec
	used *Group // nil if nobody has used the group yet
}

// Unused reports whether nobody has used the group yet.
func (l Listed) Unused() bool { return l.used == nil }

// Group returns the record.
func (l Listed) Group() *Group {
	if l.used != nil {
		return l.used
	}
	return unusedRecord(l.Name, l.Spec)
}

// List is like Groups, but with unused it also has the groups that nobody has used yet. limit must be at least 1.
func (m *Machine) List(after string, limit int, unused bool) []Listed {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var used, rows []Listed
	for _, g := range m.groupsAfter(after, limit) {
		used = append(used, Listed{g.Name, g.Spec, g})
	}
	for row := range m.unused.After(after) {
		if !unused || len(rows) == limit {
			break
		}
		rows = append(rows, Listed{row.Name(), row.Shared.spec, nil})
	}
	all := make([]Listed, 0, min(len(used)+len(rows), limit))
	for len(all) < cap(all) {
		from := &used
		if len(used) == 0 || len(rows) > 0 && rows[0].Name < used[0].Name {
			from = &rows
		}
		all, *from = append(all, (*from)[0]), (*from)[1:]
	}
	return all
}
