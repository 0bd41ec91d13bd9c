package tables

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A Selection is some rows of a table in an order: those of Range that Keep accepts, and of these the ones in Window. A multi-key index has a row once for
// each of its keys.
type Selection struct {
	Table  *Table
	Index  *Index // nil for the table's own key
	Range  rows.Range
	Keep   func(Row) (bool, error) // nil for all rows. It runs code of the program
	Window Window
}

// A Row is one that was read. Nobody may change its bytes.
type Row struct {
	Key, Value []byte
	Indexed    []byte // the key in the index through which it was found

	place []byte // in the order of the selection
}

type pair struct{ key, value []byte }

// fetch appends at most n pairs, and fewer if they are large. It returns false if no more follow. The store may change while the caller uses them.
func fetch(dst []pair, from rows.Reader, space string, r rows.Range, n int) (_ []pair, more bool) {
	size := 0
	for key, value := range from.Scan(space, r) {
		if dst, size = append(dst, pair{key, value}), size+len(value); len(dst) >= n || size > stepBytes+MaxRowBytes {
			return dst, true
		}
	}
	return dst, false
}

func (s *Selection) space() string {
	if s.Index != nil {
		return indexSpace(s.Table.Name, s.Index.Name)
	}
	return s.Table.Name
}

// Get returns the row of a key, nil if there is none.
func (tx *Tx) Get(t *Table, key []byte) ([]byte, error) {
	if _, err := tx.open(t, nil); err != nil {
		return nil, err
	}
	row := tx.rows.Get(t.Name, key)
	return row, tx.count(row)
}

// openSelection is open and entriesOf.
func (tx *Tx) openSelection(s *Selection) (scratch rows.Reader, err error) {
	r, err := tx.open(s.Table, s.Index)
	if err == nil && s.Index != nil {
		scratch, err = tx.entriesOf(s.Table, r, s.Index)
	}
	return scratch, tx.Note(err)
}

// Scan yields the rows as they are when the loop begins, whatever it changes. An error ends it.
func (tx *Tx) Scan(s Selection) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if err := tx.scan(s, func(row Row, is fate) bool { return is != selected || yield(row, nil) }); err != nil {
			yield(Row{}, err)
		}
	}
}

// A fate is what a selection does with a row of its range.
type fate uint8

const (
	selected fate = iota
	filtered
	skipped
)

// judge decides about the next row of the range, and moves the window past it.
func (s *Selection) judge(row Row) (fate, error) {
	if s.Keep != nil {
		if keep, err := s.Keep(row); err != nil || !keep {
			return filtered, err
		}
	}
	is := selected
	if s.Window.skip > 0 {
		is = skipped
	}
	s.Window = s.Window.after(1)
	return is, nil
}

// scan also visits the rows that the selection passes over, so that the caller can stop among them. They count as read.
func (tx *Tx) scan(s Selection, visit func(Row, fate) bool) error {
	scratch, err := tx.openSelection(&s)
	if err != nil || s.Window.empty() {
		return err
	}
	from, order := tx.rows, &scratch
	if scratch == nil {
		order = &from
	}
	tx.scans = append(tx.scans, &from)
	doneReading := func() { tx.scans = slices.DeleteFunc(tx.scans, func(r *rows.Reader) bool { return r == &from }) }
	defer doneReading()
	var batch []pair
	for n, space := tx.firstBatch(&s), s.space(); ; n = min(4*n, 128) {
		var more bool
		batch, more = fetch(slices.Grow(batch[:0], min(n, 16)), *order, space, s.Range, n)
		if !more && s.Index == nil { // so a change in the loop need not keep a version of the store
			doneReading()
		}
		for _, p := range batch {
			row := Row{Key: p.key, Value: p.value, place: p.key}
			if s.Index != nil {
				row = s.Table.rowOf(from, p)
			}
			if err := tx.count(row.Value); err != nil {
				return err
			}
			if is, err := s.judge(row); err != nil || !visit(row, is) || s.Window.empty() {
				return err
			}
			if tx.closed != nil {
				return tx.closed
			}
		}
		if !more {
			return nil
		}
		s.Range = s.Range.Rest(batch[len(batch)-1].key)
	}
}

// firstBatch returns how many rows a scan fetches at first. Each fetch may have to seek in several files, which costs as much as dozens of rows.
func (tx *Tx) firstBatch(s *Selection) int {
	const usual = 32
	switch w := s.Window; {
	case tx.past != nil: // each row costs a search of its own
		return 2
	case w.set:
		return min(w.skip+w.take, usual)
	}
	return usual
}

// Count returns the number of rows. Without Keep it looks only at keys, and for a whole table or index not even at those.
func (tx *Tx) Count(s Selection) (n int, err error) {
	if s.Keep != nil {
		for _, err := range tx.Scan(s) {
			if err != nil {
				return 0, err
			}
			n++
		}
		return n, nil
	}
	from, err := tx.openSelection(&s)
	if err != nil {
		return 0, err
	}
	if from == nil {
		from = tx.rows
	}
	if len(s.Range.Low) == 0 && s.Range.High == nil {
		return s.Window.of(int(from.Size(s.space()).Rows)), nil
	}
	for range from.Scan(s.space(), s.Range) {
		if s.Window.after(n).empty() {
			break
		}
		if err := tx.countKey(); err != nil {
			return 0, err
		}
		n++
	}
	return s.Window.of(n), nil
}

// DeleteRange removes at most limit rows, and reports whether more may remain. It leaves a sixth of the limits for the rest of the command.
func (tx *Tx) DeleteRange(s Selection, limit int) (n int, more bool, err error) {
	if _, err := tx.openToWrite(s.Table); err != nil {
		return 0, false, err
	}
	passed := false
	unread := tx.scan(s, func(row Row, is fate) bool {
		if is == selected && s.Index != nil {
			if err = tx.Note(s.Table.checkEntry(s.Index, row)); err != nil {
				return false
			}
		}
		// The next command passes over the same rows. If this one stopped among them before it has deleted any, none would ever get further.
		if more = tx.nearLimits() && (n > 0 || !passed); more {
			return false
		}
		if is != selected || s.Index != nil && s.Index.multiKey() && tx.rows.Get(s.Table.Name, row.Key) == nil {
			passed = true
			return true
		}
		if more = n >= limit; more {
			return false
		}
		if _, err = tx.Delete(s.Table, row.Key); err == nil {
			n++
		}
		return err == nil
	})
	if errors.Is(err, errChangesTooMuch) && n > 0 {
		return n, true, nil
	}
	err = cmp.Or(err, unread)
	return n, more || err != nil, err
}

// nearLimits also leaves room for the last batches of the consumers, in case the command goes on to end the object, and for history.
func (tx *Tx) nearLimits() bool {
	return tx.leader.CarriesHistory && 4*tx.changed()+tx.replaced() > MaxChangedBytes || tx.changed() > MaxChangedBytes/6*5 || tx.changed()+tx.batched > 2*MaxChangedBytes ||
		tx.read.Rows > MaxReadRows/6*5 || max(tx.read.Bytes, int64(tx.replaced())) > MaxReadBytes/6*5
}
