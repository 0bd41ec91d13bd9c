package tables

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// The key of an item is its number. All numbers here are big-endian.
//
//	item   = incarnation(8) time(8) (row | change)
//	change = length(4) former-row new-row(rest); a row that does not exist is empty
const itemHead = 16

// A Position names an item. See group.Position.
type Position struct{ Incarnation, Number uint64 }

// start is the position before the first item of any stream.
var start = Position{Incarnation: 1}

// An Item is one of a stream. Nobody may change its bytes.
type Item struct {
	Position Position
	Time     int64 // ns since 1970
	Value    []byte
}

func itemKey(number uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 0, 8), number) }

// readItem returns the zero Item if there is none.
func readItem(key, b []byte) Item {
	if len(key) != 8 || len(b) < itemHead {
		return Item{}
	}
	return Item{Position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(key)}, int64(binary.BigEndian.Uint64(b[8:])), b[itemHead:]}
}

func itemAt(from rows.Reader, stream string, number uint64) Item {
	key := itemKey(number)
	return readItem(key, from.Get(stream, key))
}

// SplitChange returns the rows in the value of a change. One that does not exist is empty.
func SplitChange(b []byte) (old, now []byte) {
	if len(b) < 4 {
		return nil, nil
	}
	n := min(uint64(binary.BigEndian.Uint32(b)), uint64(len(b)-4))
	return b[4:][:n], b[4:][n:]
}

func (r *record) lastNumber(from rows.Reader, stream string) uint64 {
	return r.Trimmed.Number + uint64(from.Size(stream).Rows)
}

// position returns that of an item from the last trimmed one on, and zero beyond the end.
func (r *record) position(from rows.Reader, stream string, number uint64) Position {
	if number != 0 && number == r.lastLeft() { // it differs from that of the item, so a reader of the last object stops
		return Position{start.Incarnation, number}
	}
	if number == r.Trimmed.Number {
		return cmp.Or(r.Trimmed, start)
	}
	return itemAt(from, stream, number).Position
}

// Append adds a row to a stream.
func (tx *Tx) Append(t *Table, row []byte) (p Position, err error) {
	err = tx.change(t, false, func(r *record) (err error) {
		if r, err = tx.claimForm(t, r); err == nil {
			p = tx.append(t, r, row)
		}
		return err
	})
	if err != nil {
		return Position{}, err
	}
	return p, nil
}

func (tx *Tx) append(t *Table, r *record, value []byte) Position {
	if r.Salt == 0 && tx.leader.NamesStreams {
		r = r.clone()
		r.Salt = xxhash.Sum64(binary.BigEndian.AppendUint64([]byte(t.Name), uint64(tx.leader.Now)))>>1 | 1 // an incarnation keeps its highest bit
		tx.save(t.Name, r)
	}
	p := Position{tx.leader.Incarnation ^ r.Salt, r.lastNumber(tx.rows, t.Name) + 1}
	tx.noteOwn(t.Name, r, p.Number, len(value))
	b := binary.BigEndian.AppendUint64(make([]byte, 0, itemHead+len(value)), p.Incarnation)
	tx.set(t.Name, itemKey(p.Number), append(binary.BigEndian.AppendUint64(b, uint64(tx.leader.Now)), value...))
	tx.trim(t, r, 2) // so a steady stream needs no entries for upkeep
	return p
}

// feed appends a change to the streams of a table, also to those that this build lacks.
func (tx *Tx) feed(t *Table, r *record, old, now []byte) error {
	for _, name := range r.Feeds {
		stream := tx.schema.Table(name)
		if !slices.Contains(t.Feeds, stream) {
			stream = &Table{Name: name, KeyShape: ChangesShape + t.Name}
		}
		own, err := stream.record(tx.rows)
		if err != nil {
			return err
		}
		tx.append(stream, tx.adopt(stream, own), slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(old))), old, now))
	}
	return nil
}

// Last returns the position of the newest item, also if that is trimmed.
func (tx *Tx) Last(t *Table) (Position, error) {
	r, err := tx.open(t, nil)
	if err != nil {
		return Position{}, err
	}
	return r.position(tx.rows, t.Name, r.lastNumber(tx.rows, t.Name)), nil
}

// Read returns at most limit items after a position, and the position from which to go on. The zero position is before the oldest item that is kept.
func (tx *Tx) Read(t *Table, after Position, limit int) (items []Item, next Position, err error) {
	r, err := tx.open(t, nil)
	if err != nil {
		return nil, next, err
	}
	if after == (Position{}) {
		after.Number = r.beforeFirst()
	}
	if after.Number < r.lastLeft() {
		return nil, next, fmt.Errorf("stream %q, item %d: %w", t.Name, after.Number, ErrBroken)
	}
	if after.Number < r.Trimmed.Number {
		return nil, next, fmt.Errorf("stream %q begins after item %d, not %d: %w", t.Name, r.Trimmed.Number, after.Number, ErrTrimmed)
	}
	// As in Raft's log, an item with the same number and incarnation has the same ones before it.
	if next = r.position(tx.rows, t.Name, after.Number); next == (Position{}) || after.Incarnation != 0 && after != next {
		return nil, Position{}, fmt.Errorf("stream %q, item %d: %w", t.Name, after.Number, ErrBroken)
	}
	items = itemsAfter(tx.rows, t.Name, after.Number, limit, PageBytes)
	for _, item := range items {
		if err := tx.count(item.Value); err != nil {
			return nil, Position{}, err
		}
		next = item.Position
	}
	return items, next, nil
}

// itemsAfter returns at most n items. They have at most so many bytes, unless there is only one.
func itemsAfter(from rows.Reader, stream string, number uint64, n, bytes int) (items []Item) {
	for key, value := range from.Scan(stream, rows.Range{}.Rest(itemKey(number))) {
		if bytes -= len(key) + len(value); len(items) >= n || bytes < 0 && len(items) > 0 {
			break
		}
		items = append(items, readItem(key, value))
	}
	return items
}
