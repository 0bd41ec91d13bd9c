package past

import (
	"errors"
	"fmt"
	"iter"
	"maps"

	"github.com/raftfleet/raftfleet/group"
)

// A rewind comes to the side table after the main one, so a build that cannot put it back fails halfway.
const sideName, markIndex, noteKeys = "side", "mark", 4

// A note is a row of the side table. A command that puts rows also leaves a note, if its build has the table.
type note struct{ Key, ID int }

func noteOf(id int) note { return note{id % noteKeys, id} }

func withNote(notes map[int]int, n note) map[int]int {
	all := make(map[int]int)
	maps.Copy(all, notes)
	all[n.Key] = n.ID
	return all
}

type sideTable struct {
	side
	table  *group.TableOf[int, note] // nil unless it is declared
	byMark *group.IndexOf[int, note]
}

func newSideTable(d *group.Definition[state], s side) sideTable {
	t := sideTable{side: s}
	if s.Table == dropped {
		d.DroppedTables(sideName)
	}
	if s.Table != declared {
		return t
	}
	t.table = group.Table(d, sideName, func(n note) int {
		if s.OtherKey {
			return n.Key + noteKeys
		}
		return n.Key
	})
	if s.NoIndex {
		t.table.DroppedIndexes(markIndex)
	} else {
		t.byMark = group.Index(t.table, markIndex, func(n note) int { return n.ID + s.Version }).Unique().Version(s.Version + 1)
	}
	return t
}

// writable is false for another key function, whose rows no build could use afterward.
func (t sideTable) writable() bool { return t.table != nil && !t.OtherKey }

// show reads the table with another key function only if the query asks for the index, since no other build is asked when that fails.
func (t sideTable) show(m group.Meta, index string, v *picture) (err error) {
	collect := func(from iter.Seq2[note, error]) string {
		all := make(map[int]int)
		for n, failure := range from {
			all[n.Key], err = n.ID, errors.Join(err, failure)
		}
		return fmt.Sprint(all)
	}
	if t.writable() && index != plain {
		v.Notes = collect(t.table.In(m).All())
	}
	if t.byMark != nil && index == markIndex {
		v.ByMark = collect(t.byMark.In(m).All())
	}
	return err
}
