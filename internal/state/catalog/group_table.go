package catalog

import (
	"iter"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// groupTable has the groups that have their name, as rows of bytes (group_row.go). Most reads return a new record.
type groupTable struct {
	rows rowTable
	rowWriter
	// changed has the records that were put last, by their GroupIDs. Many look at a group that has just changed.
	changed [1 << 11]*Group
}

func newGroupTable() *groupTable {
	return &groupTable{rows: newRowTable(), rowWriter: newRowWriter()}
}

// groupList has groups in the order of their names.
type groupList struct {
	rows rowList
	rowReader
}

// list returns a list that is valid until the next write.
func (t *groupTable) list() groupList { return groupList{t.rows.rowList, t.rowReader} }

// clone returns a list that stays as it is. For the locks it counts as a write.
func (t *groupTable) clone() groupList { return groupList{t.rows.Clone(), t.rowReader} }

// after yields the groups whose names come after one. It uses the same Group for all of them, but not the same parts.
func (s groupList) after(name string) iter.Seq[*Group] {
	return func(yield func(*Group) bool) {
		var g Group
		for row := range s.rows.After(name) {
			s.read(&g, row.Name(), row.Content)
			if !yield(&g) {
				return
			}
		}
	}
}

// on is like after, but yields only the groups that may have a member on one of the nodes. It decodes no others.
func (s groupList) on(after string, nodes ...ident.NodeID) iter.Seq[*Group] {
	return func(yield func(*Group) bool) {
		wanted := make([]bool, len(s.nodes))
		for number, node := range s.nodes {
			wanted[number] = slices.Contains(nodes, node)
		}
		if !slices.Contains(wanted, true) {
			return
		}
		var g Group
		for row := range s.rows.After(after) {
			if !mentions(row.Value, wanted) {
				continue
			}
			s.read(&g, row.Name(), row.Content)
			if slices.ContainsFunc(nodes, g.concerns) && !yield(&g) {
				return
			}
		}
	}
}

// detach returns a copy of a record that a list has yielded.
func detach(g Group) *Group { return &g }

func (t *groupTable) count() int { return t.rows.Len() }

func (t *groupTable) changedAt(id ident.GroupID) **Group {
	return &t.changed[uint64(id)%uint64(len(t.changed))]
}

func (t *groupTable) named(name string) (*Group, bool) {
	row, found := t.rows.Get(name)
	if !found {
		return nil, false
	}
	g := new(Group)
	t.read(g, strings.Clone(name), row.Content)
	return g, true
}

func (t *groupTable) withID(id ident.GroupID) (*Group, bool) {
	if g := *t.changedAt(id); g != nil && g.ID == id {
		return g, true
	}
	row, found := t.rows.WithID(id)
	if !found {
		return nil, false
	}
	g := new(Group)
	t.read(g, row.Name(), row.Content)
	return g, true
}

// put adds a group in place of the one with its name. No other group may have its GroupID.
func (t *groupTable) put(g *Group) {
	if old, replaced := t.rows.Put(g.Name, t.write(g)); replaced {
		*t.changedAt(old.ID) = nil
	}
	*t.changedAt(g.ID) = detach(*g)
}

func (t *groupTable) delete(name string) {
	if old, found := t.rows.Delete(name); found {
		*t.changedAt(old.ID) = nil
	}
}
