package group

import (
	"fmt"
	"iter"
	"math"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A Range is some rows of a table, in the order of its key or of an index. The methods that return a Range narrow it, and read nothing:
//
//	page, err := posts.In(meta).Before(seq).Reverse().Page(cursor, 50)
//
// Bounds, [Range.Reverse] and [Range.Filter] can come in any order. [Range.Skip] and [Range.Take] must come after them: otherwise, using the range
// returns [ErrInvalidArgument].
type Range[K, R any] struct {
	_    [0]func(*K, *R)
	core rowRange
}

// rowRange is the core of a Range or Rows. The methods that narrow it change it in place.
type rowRange struct {
	tx        *tables.Tx
	of        *table
	index     *index // nil for the table's key
	selection tables.Selection
}

func (r *rowRange) keyFormat() *tables.KeyFormat {
	if r.index != nil {
		return r.index.keys.format
	}
	return r.of.keyFormat
}

// From keeps the rows with keys at or above key. Like all bounds, it does not depend on [Range.Reverse].
func (r Range[K, R]) From(key K) Range[K, R] {
	r.core.narrow(rows.Range.From, &key)
	return r
}

// After keeps the rows with keys above key.
func (r Range[K, R]) After(key K) Range[K, R] {
	r.core.narrow(rows.Range.After, &key)
	return r
}

// Before keeps the rows with keys below key.
func (r Range[K, R]) Before(key K) Range[K, R] {
	r.core.narrow(rows.Range.Before, &key)
	return r
}

// Through keeps the rows with keys at or below key.
func (r Range[K, R]) Through(key K) Range[K, R] {
	r.core.narrow(rows.Range.Through, &key)
	return r
}

// Only keeps the rows with this key.
func (r Range[K, R]) Only(key K) Range[K, R] {
	r.core.narrow(rows.Range.Prefix, &key)
	return r
}

// Match keeps the rows whose keys have the same first n fields as key. Unless K is a struct with so many, using the range returns [ErrInvalidArgument].
func (r Range[K, R]) Match(key K, n int) Range[K, R] {
	r.core.match(&key, n)
	return r
}

// Prefix keeps the rows whose keys begin with key. In a struct, that goes for the last field, and the others are equal. Unless K ends with a string
// or bytes, using the range returns [ErrInvalidArgument].
func (r Range[K, R]) Prefix(key K) Range[K, R] {
	r.core.beginWith(&key)
	return r
}

// Reverse returns the same rows in the opposite order.
func (r Range[K, R]) Reverse() Range[K, R] {
	r.core.reverse()
	return r
}

func (r *rowRange) reverse() {
	r.selection.Range.Reverse = !r.selection.Range.Reverse
	r.beforeWindow()
}

// Filter keeps the rows for which keep returns true. With several filters, a row must pass all. keep should change nothing, and may be called more than
// once for a row.
//
// The rows that it passes over count toward the limit of 100,000 that a command or query reads. So narrow the range with bounds first, or use
// [Range.Page], which works for a range of any size.
func (r Range[K, R]) Filter(keep func(R) bool) Range[K, R] {
	r.core.filter(untypedFilter(keep))
	return r
}

func (r *rowRange) filter(keep func(row any) bool) {
	if keep == nil {
		r.refuse("the function of Filter is nil")
		return
	}
	tx, of, x, earlier := r.tx, r.of, r.index, r.selection.Keep
	r.selection.Keep = func(stored tables.Row) (bool, error) {
		if earlier != nil {
			if kept, err := earlier(stored); err != nil || !kept {
				return false, err
			}
		}
		row, err := of.decodeScanned(tx, x, stored)
		return err == nil && keep(row), err
	}
	r.beforeWindow()
}

// Skip leaves out the first n rows. They count as read, so a cursor of [Range.Page] is the cheaper way to get far into a range. If n is negative, using the
// range returns [ErrInvalidArgument].
func (r Range[K, R]) Skip(n int) Range[K, R] {
	r.core.window("Skip", tables.Window.Skip, n)
	return r
}

// Take keeps the first n rows, and reads no further. Skip and Take apply in the order of their calls: Skip(2).Take(5) has five rows, and Take(5).Skip(2)
// has three. If n is negative, using the range returns [ErrInvalidArgument].
func (r Range[K, R]) Take(n int) Range[K, R] {
	r.core.window("Take", tables.Window.Take, n)
	return r
}

func (r *rowRange) window(method string, to func(tables.Window, int) tables.Window, n int) {
	if n < 0 {
		r.refuse(fmt.Sprintf("%s(%d): the number must not be negative", method, n))
		return
	}
	r.selection.Window = to(r.selection.Window, n)
}

// beforeWindow refuses a call such as Take(5).Reverse(), which one reader takes for the first five rows and another for the last five.
func (r *rowRange) beforeWindow() {
	if r.selection.Window.IsSet() {
		r.refuse("call Skip and Take after the bounds, Reverse and Filter")
	}
}

func (r *rowRange) refuse(why string) {
	r.tx = tables.Refusing(fmt.Errorf("table %q: %w: %s", r.of.table.Name, ErrInvalidArgument, why))
}

func (r *rowRange) narrow(to func(rows.Range, []byte) rows.Range, key any) {
	r.selection.Range = to(r.selection.Range, r.keyFormat().Encode(key))
	r.beforeWindow()
}

func (r *rowRange) match(key any, n int) { r.prefix(r.keyFormat().Fields(key, n)) }
func (r *rowRange) beginWith(key any)    { r.prefix(r.keyFormat().Prefix(key)) }

func (r *rowRange) prefix(prefix []byte, err error) {
	if r.selection.Range = r.selection.Range.Prefix(prefix); err != nil {
		r.tx = tables.Refusing(err)
	}
	r.beforeWindow()
}

// All yields the rows. An error is the last thing that it yields, so check it.
//
// The loop may change the table. It still yields the rows as they were when it began, each once. All other reads see the changes.
func (r Range[K, R]) All() iter.Seq2[R, error] { return typedRows[R](&r.core) }

// typedRows captures the range by value, so that it needs no allocation of its own.
//
//go:noinline
func typedRows[R any](of *rowRange) iter.Seq2[R, error] {
	r := *of
	return func(yield func(R, error) bool) {
		r.scan(func(row any, err error) bool { return yield(valueAt[R](row), err) })
	}
}

func (r rowRange) scan(yield func(row any, err error) bool) {
	for stored, err := range r.tx.Scan(r.selection) {
		var row any
		if err == nil {
			row, err = r.of.decodeScanned(r.tx, r.index, stored)
		}
		if !yield(row, err) || err != nil {
			return
		}
	}
}

// decodeScanned returns a row that was found through an index, or by the table's key if x is nil.
func (t *table) decodeScanned(tx *tables.Tx, x *index, stored tables.Row) (any, error) {
	row, extra, err := t.decode(stored.Key, stored.Value)
	if x != nil && (stored.Value == nil || err == nil && !x.keys.finds(row, stored.Indexed)) {
		err = t.table.ErrOtherEntry(x.index, stored)
	}
	if err != nil {
		return nil, tx.Note(err)
	}
	tx.Decoded(t.table, stored.Key, stored.Value, extra)
	return row, nil
}

// Equal is Only(key).All().
func (r Range[K, R]) Equal(key K) iter.Seq2[R, error] {
	r.core.narrow(rows.Range.Prefix, &key)
	return typedRows[R](&r.core)
}

// First returns the first row, and whether there is one.
func (r Range[K, R]) First() (R, bool, error) {
	row, err := r.core.first()
	return valueAt[R](row), row != nil, err
}

// first returns nil if there is no row.
func (r *rowRange) first() (any, error) {
	r.selection.Window = r.selection.Window.Take(1)
	for row, err := range r.scan {
		return row, err
	}
	return nil, nil
}

// Get is Only(key).First().
func (r Range[K, R]) Get(key K) (R, bool, error) {
	r.core.narrow(rows.Range.Prefix, &key)
	return r.First()
}

// Count returns the number of rows that [Range.All] yields. For a whole table or index it takes constant time. With bounds it looks only at keys, of which
// a command or query may count 5,000,000, apart from the rows that it reads. With a [Range.Filter], it reads the rows like All.
func (r Range[K, R]) Count() (int, error) { return r.core.tx.Count(r.core.selection) }

// A Page is a part of a [Range]. A query can return it as it is.
type Page[R any] struct {
	Rows []R `json:"rows"`
	// Next is the cursor for the following page. It is empty if no row follows. After a [Range.Filter] or [Range.Skip], that page may turn out empty.
	Next string `json:"next"`
}

// Page returns up to limit rows after a cursor, or from the beginning for "". It ends early at 512 KiB, but has at least one row if any is left.
//
// With [Range.Filter] or [Range.Skip], a page also ends early once it has read 10,000 rows or 8 MiB, and may then have no rows. Go on until Next is empty.
// Skip and Take apply to all pages together: the cursor remembers how many rows they have counted.
//
// A cursor is text that fits into a URL. It has the keys of the last row that was returned or passed over, unencrypted, and stays valid when rows change.
// So a row that keeps its keys is on exactly one page, or on one for each key in a [MultiIndex]. A cursor never leads past the bounds or a filter, but a
// forged one can evade Skip and Take. The error is [ErrInvalidArgument] if limit is not positive, or if the cursor is damaged, or from another table,
// index, [IndexOf.Version], direction, Skip or Take.
func (r Range[K, R]) Page(cursor string, limit int) (Page[R], error) {
	stored, next, err := r.core.tx.Page(r.core.selection, cursor, limit)
	page := Page[R]{make([]R, len(stored)), next}
	for i := 0; i < len(stored) && err == nil; i++ {
		var row any
		row, err = r.core.of.decodeScanned(r.core.tx, r.core.index, stored[i])
		page.Rows[i] = valueAt[R](row)
	}
	if err != nil {
		return Page[R]{}, err
	}
	return page, nil
}

// DeleteAll removes the rows in their order, and returns how many. It stops when the command has used five sixths of what it may read or
// change, see [Table]. Then more is true, and another command must go on, such as that of a timer.
//
// That command applies [Range.Filter], [Range.Skip] and [Range.Take] anew. If the limit is used up by rows that are passed over before any is
// deleted, the error is [ErrTableLimit]: find the rows with [Range.Page] instead.
func (r Range[K, R]) DeleteAll() (deleted int, more bool, err error) {
	return r.DeleteFirst(math.MaxInt)
}

// DeleteFirst is [Range.DeleteAll], but also stops after n rows.
func (r Range[K, R]) DeleteFirst(n int) (deleted int, more bool, err error) {
	return r.core.tx.DeleteRange(r.core.selection, n)
}
