package group

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A StreamOf describes the items of type T that each object of a type has, in the order in which they were appended. It is safe for concurrent use.
type StreamOf[T any] struct {
	_    [0]func(*T)
	core *stream
}

// stream is the core of a StreamOf.
type stream struct {
	declaration
	form       *tables.Form // nil for Changes
	decode     itemDecoder
	actions    map[string]action // of the type
	read, last *operation
}

// An itemDecoder reads the value of an item. If whole is true, it fails for a value with a field that this build lacks.
type itemDecoder func(b []byte, whole bool) (any, error)

func decoderOf(form *tables.Form) itemDecoder {
	return func(b []byte, whole bool) (any, error) {
		if whole {
			return form.DecodeWhole(b)
		}
		row, _, err := form.Decode(b)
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
	return typedStream[T](d.core, d.core.addStream(name, typeAt((*T)(nil))))
}

func (d *definition) addStream(name string, item reflect.Type) *stream {
	form, err := tables.NewForm(name, item)
	t := &tables.Table{Name: name, KeyShape: tables.StreamShape, Form: form}
	return &stream{declaration: d.addTableOrStream(t, err), form: form, decode: decoderOf(form), actions: d.actions}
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
//
//go:noinline
func Changes[S, K, R any](d *Definition[S], name string, t *TableOf[K, R]) *StreamOf[Change[R]] {
	return typedStream[Change[R]](d.core, d.core.addChanges(name, t.core, func(before, after any) any {
		change := new(Change[R])
		change.Old, _ = before.(*R)
		change.New, _ = after.(*R)
		return change
	}))
}

// addChanges takes a function that makes a Change of two rows, either of which may be nil.
func (d *definition) addChanges(name string, t *table, change func(before, after any) any) *stream {
	err := checkFree(name, false, len(t.table.Feeds), tables.MaxFeeds)
	if d.tableSchema().Table(t.table.Name) != t.table {
		err = fmt.Errorf("table %q is of another type", t.table.Name)
	}
	feed := &tables.Table{Name: name, KeyShape: tables.ChangesShape + t.table.Name, Form: t.form}
	s, decode := &stream{declaration: d.addTableOrStream(feed, err), actions: d.actions}, decoderOf(t.form)
	s.decode = func(b []byte, whole bool) (_ any, err error) {
		var before, after any
		old, now := tables.SplitChange(b)
		if len(old) > 0 {
			before, err = decode(old, whole)
		}
		if len(now) > 0 && err == nil {
			after, err = decode(now, whole)
		}
		return change(before, after), err
	}
	t.table.Feeds = append(t.table.Feeds, feed)
	return s
}

// The names of a stream's queries end with these.
const readSuffix, lastSuffix = ".read", ".last"

// readItems is the argument of the query that reads a stream.
type readItems struct {
	After Position `json:"after"`
	Limit int      `json:"limit"`
}

// typedStream gives a stream its queries.
//
//go:noinline
func typedStream[T any](d *definition, s *stream) *StreamOf[T] {
	s.addQueries(d, (*Items[T])(nil), func(meta Meta, _, arg any) (any, error) {
		r := arg.(*readItems)
		items, err := StreamItems[T]{of: s, tx: s.access(&meta)}.Read(r.After, r.Limit)
		return &items, err
	})
	return &StreamOf[T]{core: s}
}

func (s *stream) addQueries(d *definition, items any, read func(meta Meta, state, arg any) (any, error)) {
	last := func(meta Meta, _, _ any) (any, error) {
		p, err := s.access(&meta).Last(s.table)
		return (*Position)(&p), err
	}
	s.read = d.addOperation(s.table.Name+readSuffix, true, operationFunc{(*readItems)(nil), items, false, true, read})
	s.last = d.addOperation(s.table.Name+lastSuffix, true,
		operationFunc{(*None)(nil), (*Position)(nil), false, true, last})
}

// KeepFor trims the items that are older than d, about a second later, unless a consumer has not taken them. An object that has such items counts
// as having a timer. While the builds of its members differ, an item is trimmed only if all of them would trim it. Call it where the stream is defined. It panics unless d is positive and at most 100 years. It returns s.
func (s *StreamOf[T]) KeepFor(d time.Duration) *StreamOf[T] {
	s.core.keepFor(d)
	return s
}

func (s *stream) keepFor(d time.Duration) {
	if s.mustBeOpen(); d <= 0 || d > 100*365*24*time.Hour {
		s.must(fmt.Errorf("KeepFor is %s: give a positive time of at most 100 years", d))
	}
	s.table.Keep.For = d
}

// KeepLast trims all but the newest n items, unless a consumer has not taken them. With [StreamOf.KeepFor], either trims. Builds that differ are treated
// as for KeepFor. Call it where the stream is defined. It panics if n is not positive. It returns s.
func (s *StreamOf[T]) KeepLast(n int) *StreamOf[T] {
	s.core.keepLast(n)
	return s
}

func (s *stream) keepLast(n int) {
	if s.mustBeOpen(); n < 1 {
		s.must(fmt.Errorf("KeepLast is %d: give at least 1", n))
	}
	s.table.Keep.Items = uint64(n)
}

// In returns the stream of the object in which a command or query runs. See [TableOf.In].
func (s *StreamOf[T]) In(meta Meta) StreamItems[T] {
	return StreamItems[T]{of: s.core, tx: s.core.access(&meta)}
}

// StreamItems is a stream in one command or query.
type StreamItems[T any] struct {
	_  [0]*T
	of *stream
	tx *tables.Tx
}

// Append adds an item, and returns its position. After an error it has changed nothing. In a query and for [Changes], that is [ErrInvalidArgument].
func (s StreamItems[T]) Append(value T) (Position, error) { return s.of.append(s.tx, &value) }

func (s *stream) append(tx *tables.Tx, value any) (Position, error) {
	if s.form == nil {
		return Position{}, fmt.Errorf("stream %q: %w: only its table appends to it", s.table.Name, ErrInvalidArgument)
	}
	b, err := s.form.Encode(value, nil)
	if err == nil {
		_, err = s.decode(b, false) // an item that cannot be read would stop all followers
	}
	if err != nil {
		return Position{}, tx.Note(err)
	}
	p, err := tx.Append(s.table, b)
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
//
//go:noinline
func (s StreamItems[T]) Read(after Position, limit int) (Items[T], error) {
	if limit < 0 {
		return Items[T]{}, s.of.negativeLimit()
	}
	stored, next, err := s.tx.Read(s.of.table, tables.Position(after), cmp.Or(limit, 1000))
	items := make([]Item[T], 0, len(stored))
	unreadable := s.of.decodeAll(stored, func(item Item[any]) { items = append(items, typedItem[T](item)) })
	if len(items) > 0 {
		return Items[T]{items, items[len(items)-1].Position}, nil
	}
	return Items[T]{items, Position(next)}, errors.Join(err, s.tx.Note(unreadable))
}

func (s *stream) negativeLimit() error {
	return fmt.Errorf("stream %q: %w: the limit is negative", s.table.Name, ErrInvalidArgument)
}

func typedItem[T any](item Item[any]) Item[T] {
	return Item[T]{item.Position, item.Time, *item.Value.(*T)}
}

// decodeAll passes on the items before the first error.
func (s *stream) decodeAll(stored []tables.Item, add func(Item[any])) error {
	for _, one := range stored {
		item, err := s.decodeItem(one, false)
		if err != nil {
			return err
		}
		add(item)
	}
	return nil
}

func (s *stream) decodeItem(stored tables.Item, whole bool) (Item[any], error) {
	value, err := s.decode(stored.Value, whole)
	if err != nil {
		return Item[any]{}, fmt.Errorf("item %s: %w", Position(stored.Position), err)
	}
	return Item[any]{Position(stored.Position), time.Unix(0, stored.Time).UTC(), value}, nil
}
