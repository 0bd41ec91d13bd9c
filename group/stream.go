package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A StreamOf describes the items of type T that each object of a type has, in the order in which they were appended. It is safe for concurrent use.
type StreamOf[T any] struct {
	declaration
	format  *tables.Format[T] // nil for Changes
	decode  itemDecoder[T]
	actions map[string]action // of the type
	read    func(context.Context, Caller, string, readItems, ...CallOption) (Items[T], error)
	watch   func(context.Context, Caller, string, None) iter.Seq2[Position, error]
}

// An itemDecoder reads the value of an item. If whole is true, it fails for a value with a field that this build lacks.
type itemDecoder[T any] func(b []byte, whole bool) (T, error)

func decoderOf[R any](format *tables.Format[R]) itemDecoder[R] {
	return func(b []byte, whole bool) (R, error) {
		if whole {
			return format.DecodeWhole(b)
		}
		row, _, err := format.Decode(b)
		return row, err
	}
}

// An Item is one of a stream.
type Item[T any] struct {
	Position Position  `json:"position"`
	Time     time.Time `json:"time"` // the [Meta].Time of the command that appended it
	Value    T         `json:"value"`
}

// Items is a part of a stream.
type Items[T any] struct {
	Items []Item[T] `json:"items"`
	// Next is the position after which to read on.
	Next Position `json:"next"`
}

// Stream adds a stream to a type of objects: a table to which commands only append. Its items are numbered from 1, without gaps. It keeps all of them,
// unless [StreamOf.KeepFor] or [StreamOf.KeepLast] is set. T and the limits are as for the rows of a [Table].
//
// The type gets two queries: NAME.read, as [StreamOf.Read], and NAME.last, as [StreamItems.Last].
//
// Call Stream in package variables. It panics like Table, and if the type has an operation with one of these names.
func Stream[T, S any](d *Definition[S], name string) *StreamOf[T] {
	format, err := tables.NewFormat[T](name)
	s := newStream(d, &tables.Table{Name: name, KeyShape: tables.StreamShape, Form: &format.Form}, err, decoderOf(format))
	s.format = format
	return s
}

// A Change is what happened to a row. Old is nil if it is new, and New is nil if it was deleted.
type Change[R any] struct {
	Old *R `json:"old"`
	New *R `json:"new"`
}

// Changes adds a [Stream] that gets each change of a table, in the command that makes it. A put that leaves the stored row as it was is no change, and
// neither is the end of the object. If a later build adds the stream, it begins in an object once the builds of all members have it. Earlier followers
// then get [ErrStreamBroken]. From then on it has no gaps, also after a rollback. It keeps deleted rows until it is trimmed.
//
// Call it in package variables. It panics like Stream, if the table is of another type, or if the table has 4 such streams.
func Changes[S, K, R any](d *Definition[S], name string, t *TableOf[K, R]) *StreamOf[Change[R]] {
	err := checkFree(name, false, len(t.table.Feeds), tables.MaxFeeds)
	if d.tableSchema().Table(t.table.Name) != t.table {
		err = fmt.Errorf("table %q is of another type", t.table.Name)
	}
	decode := decoderOf(t.format)
	row := func(b []byte, whole bool) (*R, error) {
		if len(b) == 0 {
			return nil, nil
		}
		row, err := decode(b, whole)
		return &row, err
	}
	s := newStream(d, &tables.Table{Name: name, KeyShape: tables.ChangesShape + t.table.Name, Form: t.table.Form}, err, func(b []byte, whole bool) (c Change[R], err error) {
		old, now := tables.SplitChange(b)
		if c.Old, err = row(old, whole); err == nil {
			c.New, err = row(now, whole)
		}
		return c, err
	})
	t.table.Feeds = append(t.table.Feeds, s.table)
	return s
}

// The names of a stream's queries end with these.
const readSuffix, lastSuffix = ".read", ".last"

// readItems is the argument of the query that reads a stream.
type readItems struct {
	After Position `json:"after"`
	Limit int      `json:"limit"`
}

func newStream[T, S any](d *Definition[S], t *tables.Table, invalid error, decode itemDecoder[T]) *StreamOf[T] {
	s := &StreamOf[T]{declaration: declare(d, t, invalid), decode: decode, actions: d.actions}
	s.read = QueryWithMeta(d, t.Name+readSuffix, func(m Meta, _ *S, r readItems) (Items[T], error) { return s.In(m).Read(r.After, r.Limit) }).Call
	s.watch = QueryWithMeta(d, t.Name+lastSuffix, func(m Meta, _ *S, _ None) (Position, error) { return s.In(m).Last() }).Watch
	return s
}

// KeepFor trims the items that are older than d, about a second later, unless a consumer has not taken them. An object that has such items counts
// as having a timer. While the builds of its members differ, an item is trimmed only if all of them would trim it. Call it where the stream is defined. It panics unless d is positive and at most 100 years. It returns s.
func (s *StreamOf[T]) KeepFor(d time.Duration) *StreamOf[T] {
	if s.mustBeOpen(); d <= 0 || d > 100*365*24*time.Hour {
		s.must(fmt.Errorf("KeepFor is %s: give a positive time of at most 100 years", d))
	}
	s.table.Keep.For = d
	return s
}

// KeepLast trims all but the newest n items, unless a consumer has not taken them. With [StreamOf.KeepFor], either trims. Builds that differ are treated
// as for KeepFor. Call it where the stream is defined. It panics if n is not positive. It returns s.
func (s *StreamOf[T]) KeepLast(n int) *StreamOf[T] {
	if s.mustBeOpen(); n < 1 {
		s.must(fmt.Errorf("KeepLast is %d: give at least 1", n))
	}
	s.table.Keep.Items = uint64(n)
	return s
}

// In returns the stream of the object in which a command or query runs. See [TableOf.In].
func (s *StreamOf[T]) In(meta Meta) StreamItems[T] { return StreamItems[T]{s, s.access(meta)} }

// StreamItems is a stream in one command or query.
type StreamItems[T any] struct {
	of *StreamOf[T]
	tx *tables.Tx
}

// Append adds an item, and returns its position. After an error it has changed nothing. In a query and for [Changes], that is [ErrInvalidArgument].
func (s StreamItems[T]) Append(value T) (Position, error) {
	if s.of.format == nil {
		return Position{}, fmt.Errorf("stream %q: %w: only its table appends to it", s.of.table.Name, ErrInvalidArgument)
	}
	b, err := s.of.format.Encode(&value, nil)
	if err == nil {
		_, err = s.of.decode(b, false) // an item that cannot be read would stop all followers
	}
	if err != nil {
		return Position{}, s.tx.Note(err)
	}
	p, err := s.tx.Append(s.of.table, b)
	return Position(p), err
}

// Last returns the position of the newest item, with Number 0 if there never was one. A query can return it beside rows: who follows from there misses
// no later change.
func (s StreamItems[T]) Last() (Position, error) {
	p, err := s.tx.Last(s.of.table)
	return Position(p), err
}

// Read returns up to limit items after a position, or up to 1 000 for 0. It ends early at 512 KiB, and before an item that this build cannot read. It
// returns no item only at the end. The errors for a position are [ErrTrimmed] and [ErrStreamBroken].
func (s StreamItems[T]) Read(after Position, limit int) (Items[T], error) {
	if limit < 0 {
		return Items[T]{}, fmt.Errorf("stream %q: %w: the limit is negative", s.of.table.Name, ErrInvalidArgument)
	}
	stored, next, err := s.tx.Read(s.of.table, tables.Position(after), cmp.Or(limit, 1000))
	items, unreadable := s.of.decodeAll(stored)
	if len(items) > 0 {
		return Items[T]{items, items[len(items)-1].Position}, nil
	}
	return Items[T]{items, Position(next)}, errors.Join(err, s.tx.Note(unreadable))
}

// decodeAll returns the items before the first error.
func (s *StreamOf[T]) decodeAll(stored []tables.Item) ([]Item[T], error) {
	items := make([]Item[T], 0, len(stored))
	for _, one := range stored {
		item, err := s.decodeItem(one, false)
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}

func (s *StreamOf[T]) decodeItem(stored tables.Item, whole bool) (Item[T], error) {
	value, err := s.decode(stored.Value, whole)
	if err != nil {
		return Item[T]{}, fmt.Errorf("item %s: %w", Position(stored.Position), err)
	}
	return Item[T]{Position(stored.Position), time.Unix(0, stored.Time).UTC(), value}, nil
}
