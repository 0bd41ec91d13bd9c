package scan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
)

// shiftsInRow is how many shifts of keys travel in one row of an answer.
const shiftsInRow = 1000

// A keyTally counts how a rewind changes the keys of one object in one unique global index.
type keyTally struct {
	shape    globalindex.Shape
	declared *globalindex.Declared // nil if this build lacks it
	rows     map[string]int        // by key
}

func (a *answering) newTallies(g *target) (all []keyTally) {
	if a.IsCopy {
		return nil
	}
	declared := globalindex.Of(typedef.Of(a.cursor.Types[g.Type]))
	for _, shape := range a.cursor.question.Unique[g.Type] {
		all = append(all, keyTally{shape, globalindex.Find(declared, shape), make(map[string]int)})
	}
	return all
}

// add counts a difference, or returns why the rewind cannot make it.
func (t *keyTally) add(object string, d *timeline.Difference) error {
	if isState := d.Space == history.StateSpace; isState != (t.shape.Table == "") || !isState && d.Space != t.shape.Table {
		return nil
	}
	if t.declared == nil {
		return t.shape.ErrLacking()
	}
	if len(d.Old) > 0 {
		keys, _ := t.declared.KeysOf(d.Old) // a row that cannot be read can still be replaced
		for _, key := range keys {
			t.shift(key, -1)
		}
	}
	if len(d.New) == 0 {
		return nil
	}
	keys, err := t.declared.KeysOf(d.New)
	for i := 0; err == nil && i < len(keys); i++ {
		t.shift(keys[i], 1)
		err = (&globalindex.Place{Key: keys[i], Object: object}).Check()
	}
	if err != nil {
		return fmt.Errorf("an old row does not fit the unique global index %q: %w", t.shape.Name, err)
	}
	return nil
}

func (t *keyTally) shift(key []byte, rows int) {
	if t.rows[string(key)] += rows; t.rows[string(key)] == 0 {
		delete(t.rows, string(key))
	}
}

// sendKeys adds rows with the shifts to the answer.
func (a *answering) sendKeys(g *target, p piece) error {
	for _, t := range a.tallies {
		for keys := range slices.Chunk(slices.Sorted(maps.Keys(t.rows)), shiftsInRow) {
			shifts := &globalindex.Shifts{Type: g.Type, Shape: t.shape}
			for _, key := range keys {
				e := globalindex.Entry{Place: globalindex.Place{Key: []byte(key), Object: g.Name}, Stamp: a.Stamp, Life: a.Life}
				shifts.All = append(shifts.All, globalindex.Shift{Entry: e, Rows: t.rows[key]})
			}
			if err := a.send(p, Plan{Keys: shifts}); err != nil {
				return err
			}
		}
	}
	return nil
}
