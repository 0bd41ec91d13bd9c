package catalog

import (
	"errors"

	"github.com/google/btree"
)

// A group that was added by AddGroups and that nobody has used yet is a row: a name, and a Spec that it shares with many others. It has
// no GroupID, no members and no place on any node, so nothing of it moves, fails or is elected. BeginGroups chooses its members and makes
// it a Group, in one command. So members never exist before their first configuration, which never changes.

// unusedGroup is a row. A million of them are in memory, so it is small.
type unusedGroup struct {
	name string
	spec *Spec
}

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

func newUnused() *btree.BTreeG[unusedGroup] {
	return btree.NewG(degree, func(a, b unusedGroup) bool { return a.name < b.name })
}

func (m *Machine) unusedNamed(name string) (*Spec, bool) {
	row, ok := m.unused.Get(unusedGroup{name: name})
	return row.spec, ok
}

// putUnused adds a row or replaces it.
func (m *Machine) putUnused(name string, spec *Spec) {
	if old, known := m.unused.ReplaceOrInsert(unusedGroup{name, spec}); known {
		add(m.ofType, old.spec.Type, -1)
	}
	add(m.ofType, spec.Type, 1)
}

func (m *Machine) dropUnused(name string) {
	if old, known := m.unused.Delete(unusedGroup{name: name}); known {
		add(m.ofType, old.spec.Type, -1)
	}
}

// total is the number of groups that count for MaxGroups.
func (m *Machine) total() int { return m.groups.count + m.apart.Len() + m.ended.Len() + m.unused.Len() }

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
	m.unused.AscendGreaterOrEqual(unusedGroup{name: after}, func(row unusedGroup) bool {
		if row.name != after && unused {
			rows = append(rows, Listed{row.name, row.spec, nil})
		}
		return len(rows) < limit && unused
	})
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

// writeUnused writes each Spec once, before the name of the first row that has it.
func writeUnused(c *coder, rows *btree.BTreeG[unusedGroup]) {
	n := rows.Len()
	c.count(&n, maxListed)
	numbers := make(map[Spec]int)
	var last *Spec // its number is known without a search
	var number int
	rows.Ascend(func(row unusedGroup) bool {
		known := row.spec == last
		if !known {
			last = row.spec
			if number, known = numbers[*last]; !known {
				number = len(numbers)
				numbers[*last] = number
			}
		}
		if c.int(&number); !known {
			row.spec.fields(c)
		}
		c.string(&row.name, MaxName)
		return c.err == nil
	})
}

// readUnused reads what writeUnused wrote.
func (img *image) readUnused(c *coder) {
	img.unused = newUnused()
	var n int
	c.count(&n, maxListed)
	var specs []*Spec
	for last := ""; n > 0 && c.err == nil; n-- {
		var number int
		if c.int(&number); number == len(specs) {
			spec := new(Spec)
			spec.fields(c)
			specs = append(specs, img.shared.spec(spec))
		}
		var name string
		if c.string(&name, MaxName); c.err == nil && (number < 0 || number >= len(specs) || name <= last) {
			c.err = errors.New("groups that nobody has used are out of order, repeat, or are of no type")
		}
		if c.err == nil {
			img.unused.ReplaceOrInsert(unusedGroup{name, specs[number]})
			last = name
		}
	}
}
