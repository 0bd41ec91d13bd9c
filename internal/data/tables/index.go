package tables

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// An entry of an index has the indexed key followed by the row's key. Its value is the length of the first, as a uvarint.
// A row has one entry for each key in its KeySet.

// One step of upkeep reads and writes about so much for a table. A table within these bounds is small.
const (
	stepRows  = 1000
	stepBytes = 1 << 20
)

func entryValue(indexed []byte) []byte { return binary.AppendUvarint(nil, uint64(len(indexed))) }

func splitEntry(entry, value []byte) (indexed, key []byte) {
	n, _ := binary.Uvarint(value)
	n = min(n, uint64(len(entry)))
	return entry[:n], entry[n:]
}

// begun returns an index of this build without entries.
func (t *Table) begun(x *Index) *storedIndex {
	return &storedIndex{Name: x.Name, Form: x.IndexForm, RowVersion: t.Form.Version}
}

func (s *storedIndex) mark() string {
	return indexMarkPrefix(s.Name) + fmt.Sprintf("%d %s %t %t %d", s.Form.Version, s.Form.KeyShape, s.Form.Unique, s.Form.Partial, s.RowVersion)
}

// covers reports whether the index must have the entry of a row.
func (s *storedIndex) covers(key []byte) bool { return s.Built || bytes.Compare(key, s.Cursor) <= 0 }

// declared returns the position in Indexes of the one that has a stored index's entries, or -1.
func (t *Table) declared(s *storedIndex) int {
	if s == nil || s.RowVersion != t.Form.Version {
		return -1
	}
	return slices.IndexFunc(t.Indexes, func(x *Index) bool { return x.Name == s.Name && x.IndexForm == s.Form })
}

func (k *Keys) indexed(i int) KeySet {
	if k == nil || k.Indexed == nil {
		return nil
	}
	return k.Indexed[i]
}

func isSmall(size rows.Size) bool { return size.Rows <= stepRows && size.Bytes <= stepBytes }

// reindex changes the entries of a row, before the row itself changes. was is nil if this build cannot read the former row, and is for a deletion.
func (tx *Tx) reindex(t *Table, r *record, key []byte, was, is *Keys) error {
	next := r
	for i := range r.Indexes {
		s := r.Indexes[i]
		if err := tx.reindexOne(t, &s, key, was, is); err != nil {
			return err
		}
		if old := &r.Indexes[i]; s.Built != old.Built || s.Duplicates != old.Duplicates || !bytes.Equal(s.Cursor, old.Cursor) {
			next = next.clone()
			next.Indexes[i] = s
		}
	}
	if next != r {
		tx.save(t.Name, next)
	}
	return nil
}

func (tx *Tx) reindexOne(t *Table, s *storedIndex, key []byte, was, is *Keys) error {
	i, space := t.declared(s), indexSpace(t.Name, s.Name)
	if i < 0 && is != nil && s.Enforced {
		return mismatch(t.Name, s.mark(), fmt.Sprintf("it has a unique index %q that this build lacks or has changed: finish the deploy, or declare it with DroppedIndexes", s.Name))
	}
	if i < 0 && s.Enforced && tx.isCanaryFor(t, s) {
		return mismatch(t.Name, s.mark(), fmt.Sprintf("most members have another form of its unique index %q", s.Name))
	}
	if i < 0 || was == nil {
		tx.reset(t, s)
		return nil
	}
	old, now := was.indexed(i), is.indexed(i)
	if s.Form.Unique && !s.Built && len(now) > 0 && isSmall(tx.rows.Size(t.Name)) {
		_ = tx.build(t, s) // upkeep reports a failure
	}
	for _, indexed := range old {
		switch found := tx.rows.Get(space, slices.Concat(indexed, key)) != nil; {
		case !found && s.covers(key):
			return &Misfit{table: t, index: t.Indexes[i], space: t.Name, key: key}
		case found && !now.Has(indexed):
			tx.removeEntry(s, space, indexed, key)
		}
	}
	if slices.EqualFunc(old, now, bytes.Equal) {
		return nil
	}
	if err := now.Check(key); err != nil {
		return fmt.Errorf("table %q, index %q: %w", t.Name, s.Name, err)
	}
	for _, indexed := range now {
		switch {
		case old.Has(indexed):
		case tx.rewinds:
			if s.Form.Unique && tx.has(space, indexed) {
				s.Duplicates++
				tx.set(duplicateSpace(space), indexed, []byte{})
			}
			tx.set(space, slices.Concat(indexed, key), entryValue(indexed))
		case s.Form.Unique && tx.has(space, indexed):
			return fmt.Errorf("table %q, index %q: %w", t.Name, s.Name, ErrDuplicate)
		case s.Enforced && !s.Built && !tx.moved.indexed(i).Has(indexed):
			return fmt.Errorf("table %q: the unique index %q is being rebuilt: %w", t.Name, s.Name, ErrIndexNotReady)
		default:
			tx.set(space, slices.Concat(indexed, key), entryValue(indexed))
		}
	}
	return nil
}

func (tx *Tx) removeEntry(s *storedIndex, space string, indexed, key []byte) {
	tx.set(space, slices.Concat(indexed, key), nil)
	if s.Duplicates == 0 || !tx.has(space, indexed) {
		return
	}
	s.Duplicates--
	if left, _ := fetch(nil, tx.rows, space, everything.Prefix(indexed), 2); len(left) == 1 {
		tx.set(duplicateSpace(space), indexed, nil)
	}
	s.noteReady()
}

// isCanaryFor reports whether this build has changed an index, and most members still have the stored form. One of them
// should then delete a row, because this build would leave the table's indexes stale until the end of the deploy.
func (tx *Tx) isCanaryFor(t *Table, s *storedIndex) bool {
	members := tx.leader.Members
	return slices.ContainsFunc(t.Indexes, func(x *Index) bool {
		return x.Name == s.Name && !members.MostHave(t.Name, t.begun(x).mark()) && members.MostHave(t.Name, s.mark())
	})
}

// reset makes an index stale. A leader whose build has it builds it again.
func (tx *Tx) reset(t *Table, s *storedIndex) {
	tx.drop(indexSpace(t.Name, s.Name))
	tx.drop(duplicateSpace(indexSpace(t.Name, s.Name)))
	s.Built, s.Cursor, s.Duplicates = false, nil, 0
}

func (s *storedIndex) noteReady() {
	if s.Built && s.Duplicates == 0 {
		s.Enforced = s.Form.Unique
	}
}

func (tx *Tx) has(space string, indexed []byte) bool { return hasPrefix(tx.rows, space, indexed) }

func hasPrefix(from rows.Reader, space string, prefix []byte) bool {
	for range from.Scan(space, rows.Range{}.Prefix(prefix)) {
		return true
	}
	return false
}

// build adds the entries of the next rows to an index of this build. After an error, the index is right up to its cursor.
func (tx *Tx) build(t *Table, s *storedIndex) error {
	tx.beforeChange()
	return t.buildStep(s, tx.rows, tx.leader.Journal)
}

func (t *Table) buildStep(s *storedIndex, from rows.Reader, into rows.Store) error {
	i, space, rest := t.declared(s), indexSpace(t.Name, s.Name), rows.Range{}
	if s.Cursor != nil {
		rest = rest.Rest(s.Cursor)
	}
	read := 0
	next, more := fetch(nil, from, t.Name, rest, stepRows+1)
	for n, row := range next {
		if n == stepRows || read > stepBytes {
			return nil
		}
		keys, err := t.keysAt(row.key, row.value)
		if refused := keys.indexed(i).Check(row.key); err == nil && refused != nil { // no fault of the operation that needs the index, so it is a refusal
			err = fmt.Errorf("table %q: %w: %w", t.Name, refused, ErrIndexNotReady)
		}
		if err != nil {
			return fmt.Errorf("index %q, row %s: %w", s.Name, ShowKey(t.KeyShape, row.key), err)
		}
		for nth, indexed := range keys.indexed(i) {
			entry := slices.Concat(indexed, row.key)
			if nth > 0 { // stepRows limits only the first entries of the rows
				read += len(space) + len(entry)
			}
			if into.Get(space, entry) != nil {
				continue
			}
			if s.Form.Unique && hasPrefix(into, space, indexed) {
				s.Duplicates++
				into.Set(duplicateSpace(space), indexed, []byte{})
			}
			into.Set(space, entry, entryValue(indexed))
		}
		s.Cursor, read = row.key, read+len(row.key)+len(row.value)
	}
	if more {
		return nil
	}
	s.Built, s.Cursor = true, nil
	s.noteReady()
	return nil
}

// entriesOf returns an error if an index cannot be read. For a small table whose index is not stored yet, it returns entries that last for this operation.
func (tx *Tx) entriesOf(t *Table, r *record, x *Index) (scratch rows.Reader, err error) {
	s := r.index(x.Name)
	if scratch = tx.scratch[x]; scratch != nil {
		return scratch, nil
	}
	if (t.declared(s) < 0 || !s.Built) && isSmall(tx.rows.Size(t.Name)) {
		entries := new(rows.Memory)
		if s, scratch = t.begun(x), entries; tx.scratch == nil {
			tx.scratch = make(map[*Index]rows.Reader)
		}
		for !s.Built { // only a multi-key index can take more than one step
			if err := t.buildStep(s, tx.rows, entries); err != nil {
				return nil, err
			}
		}
	}
	notReady := func(why string) error {
		return fmt.Errorf("table %q, index %q: %s: %w", t.Name, x.Name, why, ErrIndexNotReady)
	}
	switch {
	case t.declared(s) < 0:
		err = notReady("it is built at the first call after the builds of all members have it")
		if s != nil && (s.Built || s.Enforced) { // a leader that has a stale unique index rebuilds it at once
			err = &Elsewhere{error: err, Table: t.Name, Mark: s.mark()}
		}
		return nil, err
	case !s.Built:
		return nil, notReady("it is being built")
	case s.Duplicates > 0:
		return nil, notReady(fmt.Sprintf("it is unique, and rows with duplicate keys must first be changed or deleted (%d found)", s.Duplicates))
	case scratch != nil:
		tx.scratch[x] = scratch
	}
	return scratch, nil
}

func (t *Table) rowOf(from rows.Reader, entry pair) Row {
	indexed, key := splitEntry(entry.key, entry.value)
	return Row{Key: key, Value: from.Get(t.Name, key), Indexed: indexed, place: entry.key}
}
