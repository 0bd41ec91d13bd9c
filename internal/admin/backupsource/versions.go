package backupsource

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A program migrates a row or state when it reads it, and a backup has it as it was last written. Without the program's code, such a value cannot be
// shown as the program sees it, although its fields may look just the same.

// ErrOtherVersion is the error of a scan that reads the fields of a row or state whose version is not the current one. See Source.AsStored.
var ErrOtherVersion = errors.New("a migration cannot be applied without the program")

// ErrRenamed is the error of a scan that reads a column whose values may be stored under another name.
var ErrRenamed = errors.New("a rename cannot be applied without the program")

// AsStored returns a source that shows rows and states of all versions. Each of its tables ends with a column that has the version.
func (s *Source) AsStored() *Source {
	other := *s
	other.asStored, other.tables = true, slices.Clone(s.tables)
	for i := range other.tables {
		t := &other.tables[i]
		for _, name := range versionColumns(t.Kind) {
			for t.Column(name) >= 0 {
				name += "_"
			}
			t.Columns = append(slices.Clip(t.Columns), relation.Column{Name: name, Type: relation.Integer, Null: true, Builtin: true})
		}
	}
	return &other
}

func versionColumns(kind relation.Kind) []string {
	switch kind {
	case relation.Entries:
		return nil
	case relation.Changes:
		return []string{"old_version", "new_version"}
	}
	return []string{"stored_version"}
}

// storedVersions has the version of a row or state, or those of the old and the new row of a change. It has 0 where there is none.
type storedVersions [2]int

// rowVersions returns those of a row or item.
func rowVersions(kind relation.Kind, row tables.StoredRow) (versions storedVersions) {
	values := [2][]byte{row.Value}
	switch kind {
	case relation.Stream:
		values[0] = row.Item().Value
	case relation.Changes:
		values[0], values[1] = tables.SplitChange(row.Item().Value)
	}
	for i, value := range values {
		if len(value) > 0 {
			versions[i] = int(value[0])
		}
	}
	return versions
}

// A versionCheck belongs to one part of a scan.
type versionCheck struct {
	name    string
	found   *table
	read    [2]bool // which of the storedVersions the part's columns depend on
	shown   []int   // positions in storedVersions, for the columns of AsStored
	refuses bool
}

// newVersionCheck removes the columns of AsStored from the table of a part.
func (s *Source) newVersionCheck(t *relation.Table) versionCheck {
	v := versionCheck{name: t.Name, found: s.found.all[idOf(t)], refuses: !s.asStored}
	if all := relation.Find(s.tables, t.Name); s.asStored && all != nil {
		added := all.Columns[len(all.Columns)-len(versionColumns(t.Kind)):]
		t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(c relation.Column) bool {
			i := slices.Index(added, c)
			if i >= 0 {
				v.shown = append(v.shown, i)
			}
			return i >= 0
		})
	}
	if t.Kind == relation.Changes {
		v.read = [2]bool{t.Column("old") >= 0, t.Column("new") >= 0}
	} else {
		v.read[0] = slices.ContainsFunc(t.Columns, func(c relation.Column) bool { return !c.Builtin })
	}
	return v
}

// checkRenames refuses a part that reads a column which some rows lack, and leaves out a stored field that the program
// no longer has. The backup does not say whether that field is the column's old name, and if it is, a sum would be
// wrong. A part that reads all such fields, as an export does, loses nothing.
func (v *versionCheck) checkRenames(t *relation.Table) error {
	if !v.refuses || v.found == nil || v.found.isMap {
		return nil
	}
	var unread []string
	for name, f := range v.found.fields {
		isRead := slices.ContainsFunc(t.Columns, func(c relation.Column) bool { return !c.Builtin && c.Field == name })
		if !f.declared && !isRead {
			unread = append(unread, name)
		}
	}
	if len(unread) == 0 {
		return nil
	}
	slices.Sort(unread)
	for _, c := range t.Columns {
		f := v.found.fields[c.Field]
		if !c.Builtin && f != nil && f.declared && f.present < v.found.complete {
			return fmt.Errorf("some rows of %s in the backup lack the column %s, and may have it under an old name (%s): %w",
				t.Name, c.Name, strings.Join(unread, ", "), ErrRenamed)
		}
	}
	return nil
}

// notes returns the warnings about the columns of a part.
func (v *versionCheck) notes(t *relation.Table) (all []string) {
	if v.found == nil || !v.read[0] && !v.read[1] {
		return nil
	}
	if v.found.version == 0 && v.refuses && v.found.newest > 0 {
		all = append(all, fmt.Sprintf("the backup does not say which version of %s is current: if the program had a migration from version %d, "+
			"the result lacks it", t.Name, v.found.newest))
	}
	for _, c := range t.Columns {
		f := v.found.fields[c.Field]
		if !c.Builtin && c.Field != "" && f != nil && f.declared && !c.Optional && f.present < v.found.complete {
			all = append(all, relation.Lacking(t.Name, c.Name))
		}
	}
	return all
}

// finish checks the versions of a row, and appends them to its cells if the part asks for that.
func (v *versionCheck) finish(cells []byte, object string, versions storedVersions) ([]byte, error) {
	for i, version := range versions {
		if !v.refuses || !v.read[i] || version == 0 || v.found == nil {
			continue
		}
		if current := v.found.current(); version != current {
			return nil, fmt.Errorf("the backup has data of %s in version %d for %q, and the program uses version %d: %w", v.name, version, object, current, ErrOtherVersion)
		}
	}
	for _, i := range v.shown {
		cell := relation.Value{}
		if versions[i] != 0 {
			cell = relation.IntegerOf(int64(versions[i]))
		}
		cells = cell.Append(cells)
	}
	return cells, nil
}

// current returns the version that the program uses. If the backup does not say, it is at least the newest one that is stored.
func (t *table) current() int {
	if t.version != 0 {
		return t.version
	}
	return t.newest
}
