package backupsource

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

// A snapshot is a sequence of changes. Each mark of a version, and each drop of a space, begins a new run of that space. The first run that fills an
// empty space is sorted and can be large, so it is streamed. Later runs and locks have only differences, which are merged into it.

// A patch says which rows a space has in the end.
type patch struct {
	run   int               // that has most rows, or noRun
	edits map[string][]byte // by key; nil deletes the row
}

const noRun = -1

// An overlay has the patches of an object, by space. A space without one has only run 0.
type overlay map[string]*patch

func (o overlay) of(space string) *patch {
	if o[space] == nil {
		o[space] = &patch{edits: make(map[string][]byte)}
	}
	return o[space]
}

// Set implements rows.Writer.
func (o overlay) Set(space string, key, value []byte) []byte {
	if !isIndex(space) {
		o.of(space).edits[string(key)] = bytes.Clone(value)
	}
	return nil
}

// Drop implements rows.Writer.
func (o overlay) Drop(space string) func() {
	*o.of(space) = patch{noRun, make(map[string][]byte)}
	return nil
}

// isIndex reports whether no scan needs a space.
func isIndex(space string) bool { return tables.IsIndex(space) || history.Grows(space) }

// A rowFunc takes a row of a table or stream. In the first pass it also gets a nil value for each record, so that empty tables are known.
type rowFunc func(source string, kind relation.Kind, key, value []byte) error

// A walk reads the rows of a snapshot, except for indexes.
type walk struct {
	set     func(space string, run int, key, value []byte) error
	drop    func(space string)
	marks   int
	drops   map[string]int
	kinds   map[string]relation.Kind
	err     error
	present bool // it passes on only the present version
}

func newWalk() *walk {
	return &walk{drops: make(map[string]int), kinds: make(map[string]relation.Kind)}
}

func (w *walk) read(snapshot io.Reader) error {
	return rows.Frames(snapshot, func(changes []byte) error {
		if changes == nil {
			w.marks++
		}
		err := rows.Apply(changes, w)
		return cmp.Or(w.err, err)
	})
}

// Set implements rows.Writer.
func (w *walk) Set(space string, key, value []byte) []byte {
	if w.err == nil && !isIndex(space) {
		w.err = w.set(space, w.marks+w.drops[space], key, value)
	}
	return nil
}

// Drop implements rows.Writer.
func (w *walk) Drop(space string) func() {
	if w.drops[space]++; w.drop != nil {
		w.drop(space)
	}
	return nil
}

// pass gives a row to each. The records come before the rows that they describe.
func (w *walk) pass(each rowFunc, space string, key, value []byte) error {
	if r := history.RecordIn(space, value); w.present && r != nil && r.Rewind.Runs() {
		return errors.New("it was being rewound when the backup was made: restore it, or use another backup")
	}
	shape, err := tables.StoredShape(space, key, value)
	if shape != "" {
		w.kinds[string(key)] = projection.KindOf(shape)
		return each(string(key), w.kinds[string(key)], nil, nil)
	}
	if kind := w.kinds[space]; kind != "" && value != nil {
		return each(space, kind, key, value)
	}
	return err
}

// surveyRows passes on the rows of all versions and of the changes of each lock. It returns what readRows needs to find the present version.
func surveyRows(snapshot io.Reader, hasRows bool, each rowFunc, held ...[]byte) (_ overlay, err error) {
	w, versions := newWalk(), make(overlay)
	w.drop = func(space string) { versions.Drop(space) }
	w.set = func(space string, run int, key, value []byte) error {
		if p := versions[space]; p == nil || p.run == noRun {
			versions.of(space).run = run
		} else if p.run != run {
			versions.Set(space, key, value)
		}
		return w.pass(each, space, key, value)
	}
	if hasRows {
		err = w.read(snapshot)
	}
	for _, changes := range held {
		locked := make(overlay)
		err = cmp.Or(err, rows.Apply(changes, locked))
		for _, space := range slices.Sorted(maps.Keys(locked)) {
			for _, key := range slices.Sorted(maps.Keys(locked[space].edits)) {
				err = cmp.Or(err, w.pass(each, space, []byte(key), locked[space].edits[key]))
			}
		}
	}
	if w.marks == 0 && len(w.drops) == 0 {
		return nil, err
	}
	return versions, err
}

// readRows passes on the present rows with the changes of a lock, those of each space in key order.
func readRows(snapshot io.Reader, hasRows bool, versions overlay, held []byte, each rowFunc) error {
	w, patches, waiting := newWalk(), make(overlay), make(map[string][]string)
	w.present = true
	for space, p := range versions {
		patches[space] = &patch{p.run, maps.Clone(p.edits)}
	}
	if err := rows.Apply(held, patches); err != nil {
		return err
	}
	for space, p := range patches {
		waiting[space] = slices.Sorted(maps.Keys(p.edits))
	}
	// passEdits passes on the edits up to a key, or all for nil.
	passEdits := func(space string, through []byte) (err error) {
		for keys := waiting[space]; err == nil && len(keys) > 0 && (through == nil || keys[0] <= string(through)); keys = keys[1:] {
			err, waiting[space] = w.pass(each, space, []byte(keys[0]), patches[space].edits[keys[0]]), keys[1:]
		}
		return err
	}
	w.set = func(space string, run int, key, value []byte) error {
		p := patches[space]
		switch {
		case p == nil, space == "": // a record describes the rows of its own version
			return w.pass(each, space, key, value)
		case p.run != run:
			return nil
		}
		err := passEdits(space, key)
		if _, edited := p.edits[string(key)]; edited || err != nil {
			return err
		}
		return w.pass(each, space, key, value)
	}
	var err error
	if hasRows {
		err = w.read(snapshot)
	}
	for _, space := range slices.Sorted(maps.Keys(waiting)) {
		if err == nil {
			err = passEdits(space, nil)
		}
	}
	return err
}
