package catalog

import (
	"encoding/json"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Records finds groups. A Machine knows all of them, and an Excerpt those that it was asked for.
type Records interface {
	Group(name string) (*Group, bool)
	GroupByID(ident.GroupID) (*Group, bool)
	FindAll(names []string) []*Group
	Restores() Restores
	NextGroup() ident.GroupID
}

// Wanted selects the records of an Excerpt.
type Wanted struct {
	Names []string
	IDs   []ident.GroupID
}

// An Excerpt has some records of the table, all from one moment.
type Excerpt struct {
	next     ident.GroupID
	restores Restores
	groups   []*Group
	byName   map[string]*Group
	byID     map[ident.GroupID]*Group
}

func (e *Excerpt) fields(c *coder) {
	c.version(updateVersion)
	id(c, &e.next)
	list(c, &e.groups, maxListed, record[Group])
	list(c, (*[]Restore)(&e.restores), MaxSettings, func(c *coder, r *Restore) {
		b, _ := json.Marshal(r) // it has only texts and booleans
		c.bytes(&b, maxAnswer)
		if c.dec != nil && c.err == nil {
			c.err = json.Unmarshal(b, r)
		}
	})
}

// Excerpt encodes the wanted records for ReadExcerpt.
func (m *Machine) Excerpt(w Wanted) ([]byte, error) {
	m.mu.RLock()
	e := Excerpt{next: ident.GroupID(m.nextGroup), restores: m.restoresLocked()}
	for _, name := range w.Names {
		if g, exists := m.findLocked(name); exists {
			e.groups = append(e.groups, g)
		}
	}
	for _, id := range w.IDs {
		if g, exists := m.groupWithID(id); exists {
			e.groups = append(e.groups, g)
		}
	}
	m.mu.RUnlock()
	return pack(e.fields)
}

// ReadExcerpt reads what [Machine.Excerpt] has returned.
func ReadExcerpt(b []byte) (Records, error) {
	e := &Excerpt{byName: make(map[string]*Group), byID: make(map[ident.GroupID]*Group)}
	if err := decodeResult(b, e.fields); err != nil {
		return nil, err
	}
	for _, g := range e.groups {
		if g.Phase.named() {
			e.byName[g.Name] = g
		}
		if !g.Unused() {
			e.byID[g.ID] = g
		}
	}
	return e, nil
}

// Group implements Records.
func (e *Excerpt) Group(name string) (*Group, bool) {
	if g := e.byName[name]; g != nil && !g.Unused() {
		return g, true
	}
	return nil, false
}

// GroupByID implements Records.
func (e *Excerpt) GroupByID(id ident.GroupID) (*Group, bool) { return e.byID[id], e.byID[id] != nil }

// FindAll implements Records.
func (e *Excerpt) FindAll(names []string) (all []*Group) {
	for _, name := range names {
		all = append(all, e.byName[name])
	}
	return all
}

// Restores implements Records.
func (e *Excerpt) Restores() Restores { return e.restores }

// NextGroup implements Records.
func (e *Excerpt) NextGroup() ident.GroupID { return e.next }
