package grouptest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// A global index has one line, with its table, its kind, the version of the rows and its form:
//
//	global "email" ."users" = unique,2,1-8f3a61c09b7e
//
// The line is replaced when the index changes, because a fleet keeps only one form. An index that is Dropped has none.

const globalOwner = "global"

// globalPins returns the lines of a build whose indexes have passed the old lines.
func globalPins(indexes []*globalindex.Declared, old []pin) (pins []pin) {
	for _, d := range indexes {
		kind, form := "lagging", d.Form
		if d.Unique {
			kind = "unique"
		}
		for _, p := range old {
			if shape, _, ok := p.globalIndex(); ok && d.Computes(shape) {
				form = shape.Form
			}
		}
		if !d.Dropped {
			pins = append(pins, pin{
				owner: globalOwner, name: d.Name, path: strconv.Quote(d.Table),
				shape: fmt.Sprintf("%s,%d,%s", kind, d.Rows.Version, form),
			})
		}
	}
	return pins
}

func (p pin) isGlobal() bool { return p.owner == globalOwner }

// globalIndex returns the pinned index, and the version of its rows.
func (p pin) globalIndex() (shape globalindex.Shape, rows int, ok bool) {
	parts := strings.Split(p.shape, ",")
	table, err := strconv.Unquote(p.path)
	if !p.isGlobal() || err != nil || len(parts) != 3 {
		return shape, 0, false
	}
	rows, err = strconv.Atoi(parts[1])
	return globalindex.Shape{Name: p.name, Table: table, Unique: parts[0] == "unique", Form: parts[2]}, rows, err == nil
}

// checkGlobal is check for the pins of globalPins.
func (p pin) checkGlobal(indexes []*globalindex.Declared) string {
	was, rows, ok := p.globalIndex()
	i := slices.IndexFunc(indexes, func(d *globalindex.Declared) bool { return d.Name == p.name })
	switch {
	case !ok:
		return fmt.Sprintf("the line of global index %q is damaged: restore the file, or delete the line", p.name)
	case !was.Unique && (i < 0 || indexes[i].Dropped):
		return ""
	case i < 0:
		return fmt.Sprintf("the unique global index %q is gone, so its rows could not be changed: "+
			"deploy it with Dropped() first", p.name)
	}
	const rebuild = "Add an index with another name, " +
		"or give this one a new Version to accept that reads fail until it is rebuilt"
	switch d := indexes[i]; {
	case was.Unique && !d.Unique:
		return fmt.Sprintf("global index %q is no longer Unique, so its rows could not be changed: "+
			"keep it with Dropped(), and add an index with another name", p.name)
	case !strings.HasPrefix(was.Form, strconv.Itoa(d.Version)+"-"), d.Dropped && d.Maintains(was):
	case was.Unique != d.Unique || was.Table != d.Table:
		return fmt.Sprintf("global index %q has become Unique, or covers other rows. %s", p.name, rebuild)
	case d.Shape == was && slices.Contains(d.Rekeys, rows):
		return fmt.Sprintf("global index %q has SameKeysSince, "+
			"but the migration from version %d changes the keys of a sample row. %s", p.name, rows, rebuild)
	case !d.Maintains(was):
		return fmt.Sprintf("the keys of global index %q have changed, through its functions or a migration. %s",
			p.name, rebuild)
	case !d.Computes(was):
		return fmt.Sprintf("global index %q would be rebuilt for another version of its rows, "+
			"and reads would fail from the first node of the deploy on. "+
			"If no migration changes its keys, declare it with SameKeysSince(%d). Otherwise give it a new Version",
			p.name, d.BuiltAt[was.Form])
	case rows < d.Rows.ReadBy:
		return fmt.Sprintf("old nodes and clients could not read migrated rows through global index %q: "+
			"keep the fields of its key, and give a field "+
			"whose type changes a new name. To accept failed reads during the deploy, delete this line", p.name)
	}
	return ""
}
