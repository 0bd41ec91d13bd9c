package tables

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A rewind puts old rows back as ordinary changes, so today's indexes and streams follow them. Streams themselves do not go back.

// IsIndex reports whether a space belongs to an index.
func IsIndex(space string) bool { return strings.Contains(space, "\x00") }

// TableShape returns the KeyShape of the table that a space had or has, and false if the space is something else.
func TableShape(past *history.Past, space string) (string, bool) {
	stored := past.Reader.Get(recordSpace, []byte(space))
	if stored == nil {
		stored = past.Get(recordSpace, []byte(space))
	}
	shape, err := StoredShape(recordSpace, []byte(space), stored)
	return shape, err == nil && shape != "" && !isStream(shape)
}

// A RewoundTable is a table whose rows a rewind puts back. If this build lacks it, the rewind fails at its first changed row.
type RewoundTable struct {
	Name  string
	Table *Table // nil if this build lacks it
}

// Rewound returns the tables of a rewind, by name. A table that this build drops still counts until all members agree, since a rollback would find it.
func (s *Schema) Rewound(past *history.Past, members Members) (all []RewoundTable, err error) {
	names := make(map[string]bool)
	for _, from := range []rows.Source{past, past.Reader} {
		for name := range from.Scan(recordSpace, everything) {
			names[string(name)] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		_, isTable := TableShape(past, name)
		switch t := s.Table(name); {
		case !isTable:
		case t != nil && past.Lacks(name):
			return nil, fmt.Errorf("table %q was dropped after that time: %w", name, history.ErrUnknown)
		case t != nil || !past.Lacks(name) && !(slices.Contains(s.Dropped, name) && members.AllConfirm(name, droppedMark(""))):
			all = append(all, RewoundTable{name, t})
		}
	}
	return all, nil
}

// PutBack does one step of a rewind in a table, after a cursor that is nil at first. It returns the next cursor, or nil if the table is done.
// Between two steps, a unique index may have duplicates.
func (tx *Tx) PutBack(t RewoundTable, past *history.Past, cursor []byte) (next []byte, err error) {
	rest := everything
	if cursor != nil {
		rest = rest.Rest(cursor[1:])
	}
	var some []history.Written
	size, more := 0, false
	for w := range past.Written(t.Name, rest) {
		if more = len(some) == stepRows || size > stepBytes; more {
			break
		}
		some, size = append(some, w), size+len(w.Old)
	}
	// The past of a key cannot be read after this step has changed it: its versions are deltas from the value before the step.
	var then *record
	if t.Table != nil {
		then, err = t.Table.record(past)
	} else if slices.ContainsFunc(some, func(w history.Written) bool { return w.Changed }) {
		err = LacksTable(t.Name)
	}
	if err != nil {
		return nil, err
	}
	tx.rewinds = true
	for i, w := range some {
		if w.Changed {
			if err := tx.putBack(t.Table, w.Key, w.Old); err != nil {
				return nil, err
			}
		}
		if last := i == len(some)-1; last && more || !last && tx.StepIsFull() {
			return append([]byte{0}, w.Key...), nil // a key may be empty
		}
	}
	if t.Table == nil {
		return nil, nil
	}
	return nil, tx.putBackNeeds(t.Table, then)
}

// putBackNeeds ends the rewind of a table. Its rows then have the forms of that time, so a newer form needs a majority again,
// and upkeep that has failed on a row need not pause.
func (tx *Tx) putBackNeeds(t *Table, then *record) error {
	r, err := t.record(tx.rows)
	if err == nil && r.KeyShape != "" && (r.Failure != "" || !slices.Equal(r.Needs, then.Needs)) {
		r = r.clone()
		r.Needs, r.Failure, r.FailedAt = then.Needs, "", 0
		tx.save(t.Name, r)
	}
	return err
}

// StepIsFull reports whether a step of a rewind has changed enough.
func (tx *Tx) StepIsFull() bool { return tx.changed()+tx.replaced() >= stepBytes/2 }

func (tx *Tx) putBack(t *Table, key, row []byte) error {
	present := tx.rows.Get(t.Name, key)
	if bytes.Equal(present, row) {
		return nil
	}
	r, err := t.record(tx.rows)
	if err != nil {
		return err
	}
	isNew := r.KeyShape == ""
	if r = tx.adopt(t, r); isNew { // it gets the indexes of this build, so no other one could write to it
		if r, err = tx.claimForm(t, r); err != nil {
			return err
		}
	}
	was, is := new(Keys), (*Keys)(nil)
	if present != nil {
		if *was, err = t.keysAt(key, present); err != nil {
			was = nil // as in Delete, the indexes are built again
		}
	}
	if row != nil {
		if is, err = t.oldKeys(key, row); err != nil {
			return err
		}
	}
	if err := tx.reindex(t, r, key, was, is); err != nil {
		return err
	}
	return tx.replace(t, r, key, present, row)
}

// oldKeys returns the keys that this build gives an old row, or why the row cannot be put back.
func (t *Table) oldKeys(key, row []byte) (*Keys, error) {
	keys, err := t.keysAt(key, row)
	for _, indexed := range keys.Indexed {
		err = errors.Join(err, indexed.Check(key))
	}
	if err != nil {
		return nil, fmt.Errorf("table %q, old row %s: %w", t.Name, ShowKey(t.KeyShape, key), err)
	}
	return &keys, nil
}

// Check yields each key of the table that has versions. An error says why the table cannot be rewound, and ends it.
// If a unique index is newer than the past, it needs about 50 bytes of memory for each row.
func (r RewoundTable) Check(past *history.Past, members Members) iter.Seq2[history.Written, error] {
	if r.Table != nil {
		return r.Table.checkRewind(past, members)
	}
	return func(yield func(history.Written, error) bool) {
		for w := range past.Written(r.Name, everything) {
			if w.Changed {
				yield(history.Written{}, LacksTable(r.Name))
				return
			}
			if !yield(w, nil) {
				return
			}
		}
	}
}

func (t *Table) checkRewind(past *history.Past, members Members) iter.Seq2[history.Written, error] {
	return func(yield func(history.Written, error) bool) {
		newer, err := t.newerUniqueIndexes(past, members)
		present, _ := t.record(past.Reader) // newerUniqueIndexes has reported its error
		for w := range past.Written(t.Name, everything) {
			if err == nil && w.Changed && w.Old != nil {
				_, err = t.oldKeys(w.Key, w.Old)
			}
			if row := past.Reader.Get(t.Name, w.Key); err == nil && w.Changed && row != nil { // putBack must find its index entries
				t.compare(past.Reader, present, t.Name, pair{w.Key, row}, func(m *Misfit) { err = m })
			}
			if !yield(w, err) || err != nil {
				return
			}
		}
		if err != nil {
			yield(history.Written{}, err)
		} else if len(newer) > 0 {
			t.checkUnique(past, newer, yield)
		}
	}
}

// newerUniqueIndexes returns the positions of the unique indexes that did not hold in the past. It fails if an unfinished deploy is in the way.
func (t *Table) newerUniqueIndexes(past *history.Past, members Members) (newer []int, err error) {
	present, err := t.record(past.Reader)
	if err != nil {
		return nil, err
	}
	present = t.adopted(present, members) // an idle object has not done so yet
	for _, s := range present.Indexes {
		if s.Enforced && t.declared(&s) < 0 {
			return nil, mismatch(t.Name, s.mark(), fmt.Sprintf("it has a unique index %q that this build lacks or has changed: finish the deploy", s.Name))
		}
	}
	then, err := t.record(past)
	if err != nil {
		return nil, err
	}
	for _, mark := range then.Needs { // as in claimForm, a canary must not bring back rows that only it can read
		if slices.Contains(t.Form.reads(), mark) && !slices.Contains(present.Needs, mark) && !members.MostHave(t.Name, mark) {
			return nil, mismatch(t.Name, mark, "its old rows have "+mark+", and a majority of the group's members is not known to read them: finish the deploy")
		}
	}
	for i, x := range t.Indexes {
		if s := then.index(x.Name); x.Unique && (t.declared(s) < 0 || !s.Built || s.Duplicates > 0) {
			newer = append(newer, i)
		}
	}
	return newer, nil
}

// checkUnique yields an unchanged key for each row of the past, and an error for the first duplicate.
func (t *Table) checkUnique(past *history.Past, indexes []int, yield func(history.Written, error) bool) {
	type entry struct {
		index     int
		sum, head uint64
	}
	seen := make(map[entry]struct{})
	for key, row := range past.Scan(t.Name, everything) {
		keys, err := t.oldKeys(key, row)
		for _, i := range indexes {
			for _, indexed := range keys.indexed(i) {
				e := entry{i, xxhash.Sum64(indexed), xxhash.Sum64(append([]byte{0}, indexed...))}
				if _, twice := seen[e]; twice {
					x := t.Indexes[i]
					err = fmt.Errorf("table %q: at that time several rows had the key %s of the newer unique index %q: %w", t.Name, ShowKey(x.KeyShape, indexed), x.Name, ErrDuplicate)
				}
				seen[e] = struct{}{}
			}
		}
		if !yield(history.Written{Key: key}, err) || err != nil {
			return
		}
	}
}
