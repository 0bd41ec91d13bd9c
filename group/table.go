package group

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// maxTableName is in bytes. The names of a stream's queries must fit maxOperationName.
const maxTableName = 80

// A TableOf describes the rows of type R, with keys of type K, that each object of a type has. It is safe for concurrent use.
type TableOf[K, R any] struct {
	_    [0]func(*K, *R)
	core *table
}

// table is the core of a TableOf.
type table struct {
	declaration
	form      *tables.Form
	keyFormat *tables.KeyFormat
	primary   func(row any) []byte
	indexes   []*rowKeys

	checkKeyFields func(row any, key []byte) // nil unless they are declared
}

// Table adds a table to a type of objects. Unlike the state, it can be large: a command costs only what it touches. key returns the key of a row,
// and must depend on nothing else. Commands and queries reach the rows with [TableOf.In].
//
// K is an integer, a boolean, a string, bytes, a [time.Time], or a struct of these with exported fields. Keys have their natural order: strings
// by their bytes, times by their instant, structs field by field. R follows the rules for a state, see [Define]. Builds may differ in its fields
// as in those of an object, see [DefineObject], but a field that a stored row lacks is zero.
//
// If a build gives a stored row another key, all use of the table fails with [ErrStateMismatch]. Before its first use, a node compares key with all rows of
// a table that has at most 1,000 rows and 1 MiB. For a larger table it compares a sample first, and the rest in the background. See [Rows.Rekey].
//
// An encoded row has at most 1 MiB, and a key 1 KiB. A command changes at most 6 MiB, with index entries. A command or query reads at most 100 000
// rows and 64 MiB. Beyond these limits the error is [ErrTableLimit], and beyond [Definition.MaxTableBytes] it is [ErrTablesFull]. Members keep large tables on disk.
//
// Call Table in package variables. It panics if d is not from [DefineObject] or is in use, if the name is taken or is not 1 to 80 bytes of printable
// text, if K or R break these rules, or if the type has 100 tables and streams.
func Table[S, K, R any](d *Definition[S], name string, key func(R) K) *TableOf[K, R] {
	return &TableOf[K, R]{core: d.core.addTable(name, typeAt((*R)(nil)), oneKey(key))}
}

func (d *definition) addTable(name string, row reflect.Type, key *rowKeys) *table {
	form, badRow := tables.NewForm(name, row)
	t := &table{form: form, keyFormat: key.format, primary: key.one}
	stored := &tables.Table{Name: name, KeyShape: key.format.Shape, Form: form, KeysOf: t.keysOf}
	t.declaration = d.addTableOrStream(stored,
		errors.Join(checkDefinition(name, maxTableName, key.missing()), key.invalid, badRow))
	t.table.Edit, t.table.Compare = t.editor, t.comparer
	return t
}

func (t *table) keysOf(b []byte) (tables.Keys, error) {
	row, extra, err := t.form.Decode(b)
	if err != nil {
		return tables.Keys{}, err
	}
	keys := t.keysFrom(row, t.primary(row))
	keys.Extra = extra
	return keys, nil
}

// keysFrom returns all keys of a row that equals a stored one.
func (t *table) keysFrom(row any, primary []byte) tables.Keys {
	if t.checkKeyFields != nil {
		t.checkKeyFields(row, primary)
	}
	keys := tables.Keys{Primary: primary, Indexed: make([]tables.KeySet, len(t.indexes))}
	buffer := make([][]byte, len(t.indexes))
	for i, index := range t.indexes {
		keys.Indexed[i] = index.all(row, buffer[i:i:i+1])
	}
	return keys
}

// decode returns a stored row.
func (t *table) decode(key, b []byte) (row any, extra tables.Extra, err error) {
	if row, extra, err = t.form.Decode(b); err == nil && !bytes.Equal(t.primary(row), key) {
		err = t.table.ErrOtherKey(key)
	}
	return row, extra, err
}

// In returns the rows of the object in which a command or query runs. They can be used until it returns, by one goroutine at a time.
//
// Rows are copies: a change counts only after [Rows.Put]. A command reads its own changes, and if it fails, none of them stays. A query sees
// the state and all tables at one moment.
func (t *TableOf[K, R]) In(meta Meta) Rows[K, R] {
	return Rows[K, R]{Range[K, R]{core: t.core.in(&meta, nil)}}
}

// in returns all rows, in the order of an index unless that is nil.
func (t *table) in(meta *Meta, x *index) rowRange {
	r := rowRange{tx: t.access(meta), of: t, index: x, selection: tables.Selection{Table: t.table}}
	if x != nil {
		r.selection.Index = x.index
	}
	return r
}

// Rows is a table in one command or query. In a query, the methods that change it return [ErrInvalidArgument].
type Rows[K, R any] struct{ Range[K, R] }

// Put stores a row, in place of the one with its key. The error is [ErrDuplicate] if a unique index has its key for another row. After an
// error, Put has changed nothing, and the command can go on.
func (r Rows[K, R]) Put(row R) error { return r.core.put(&row, false) }

// Insert is [Rows.Put], but returns [ErrDuplicate] if the table has a row with the key.
func (r Rows[K, R]) Insert(row R) error { return r.core.put(&row, true) }

func (r *rowRange) put(row any, insert bool) error {
	t, key := r.of, r.of.primary(row)
	return r.tx.Put(t.table, key, insert, func(buffer []byte, carried *codec.Drift) (b []byte, keys tables.Keys, err error) {
		b, exact, err := t.form.Append(buffer, row, carried)
		if exact && (len(t.indexes) == 0 || t.form.Flat()) { // the function of an index may sort a slice, so it gets a copy
			keys = t.keysFrom(row, t.primary(row)) // a function that gives another key each time must fail now
		}
		return b, keys, err
	})
}

// Delete removes the row with a key, and reports whether there was one. It also works while the tables are full or memory is short.
func (r Rows[K, R]) Delete(key K) (bool, error) { return r.core.delete(&key) }

func (r *rowRange) delete(key any) (bool, error) {
	return r.tx.Delete(r.of.table, r.of.keyFormat.Encode(key))
}

// Rekey repairs a table that fails with [ErrStateMismatch] because its key function has changed. It looks at up to 1,000 rows or 512 KiB after a cursor,
// or from the beginning for "", and moves each to the key that this build gives it. Call it with the cursor that it returns, in one command after
// another, until that is empty. The table can be used again when no row is left to move. Run it only when all nodes have the same key function.
//
// If another row has the key already, merge returns the row that replaces both, with that key. If merge is nil, the error is [ErrDuplicate]. Streams of
// [Changes] get a deletion and a put for each move. After an error, Rekey has changed nothing.
//
// Like Delete, it works while the tables are full. A row that is in the way of another moves in the same command, so the limits of a command apply to a
// chain of such rows: for a change like adding 1 to all keys, copy the rows to another table.
//
//go:noinline
func (r Rows[K, R]) Rekey(cursor string, merge func(kept, moved R) (R, error)) (next string, err error) {
	return r.core.rekey(cursor, merge == nil, func(kept, moved any) (any, error) {
		row, err := merge(*kept.(*R), *moved.(*R))
		return &row, err
	})
}

func (r *rowRange) rekey(cursor string, missing bool, merge func(kept, moved any) (any, error)) (string, error) {
	return r.tx.Rekey(r.of.table, cursor, func(kept, moved []byte, carried *codec.Drift) ([]byte, error) {
		if missing {
			return nil, fmt.Errorf("table %q: give Rekey a function that merges rows: %w", r.of.table.Name, ErrDuplicate)
		}
		first, _, badFirst := r.of.form.Decode(kept)
		second, badSecond := r.of.form.DecodeWhole(moved)
		if err := cmp.Or(badFirst, badSecond); err != nil {
			return nil, err
		}
		row, err := merge(first, second)
		if err != nil {
			return nil, err
		}
		return r.of.form.Encode(row, carried)
	})
}

// Get returns the row with a key, and whether there is one.
func (r Rows[K, R]) Get(key K) (R, bool, error) {
	row, err := r.core.get(&key)
	return valueAt[R](row), row != nil, err
}

// get returns nil if there is no row.
func (r *rowRange) get(key any) (any, error) {
	encoded := r.of.keyFormat.Encode(key)
	b, err := r.tx.Get(r.of.table, encoded)
	if err != nil || b == nil {
		return nil, err
	}
	row, extra, err := r.of.decode(encoded, b)
	if err != nil {
		return nil, r.tx.Note(err)
	}
	r.tx.Decoded(r.of.table, encoded, b, extra)
	return row, nil
}

// declaration is what tables and streams have in common.
type declaration struct {
	table      *tables.Table
	typeName   string
	mustBeOpen func()
	global     *globalIndexes
}

// addTableOrStream panics if the type cannot have it, or if invalid is not nil.
func (d *definition) addTableOrStream(t *tables.Table, invalid error) declaration {
	own, s := declaration{t, d.name, d.mustBeOpen, &d.global}, d.tableSchema()
	own.must(invalid)
	own.must(checkFree(t.Name, s.Table(t.Name) != nil || slices.Contains(s.Dropped, t.Name), len(s.Tables), tables.MaxTables))
	s.Tables = append(s.Tables, t)
	return own
}

func (d *definition) tableSchema() *tables.Schema {
	if d.mustBeOpen(); !d.object {
		panic(fmt.Sprintf("group: type %q: only objects have tables and streams: use group.DefineObject", d.name))
	}
	if d.tables == nil {
		d.tables = new(tables.Schema)
	}
	return d.tables
}

func (d *definition) Tables() *tables.Schema { return d.tables }

// checkFree returns an error unless one more table, index or consumer can have a name.
func checkFree(name string, taken bool, count, limit int) error {
	switch {
	case taken:
		return fmt.Errorf("the name %q is in use, or is declared as dropped", name)
	case count >= limit:
		return fmt.Errorf("%q is one too many: the limit is %d", name, limit)
	}
	return ident.CheckName(name, maxTableName)
}

// must panics if the type is in use, or for the error of a declaration.
func (d *declaration) must(err error) {
	if d.mustBeOpen(); err != nil {
		panic(fmt.Sprintf("group: table or stream %q of type %q: %v", d.table.Name, d.typeName, err))
	}
}

// hasPart reports whether the name of an index or consumer is taken.
func (d *declaration) hasPart(name string) bool {
	t := d.table
	return slices.Contains(t.Dropped, name) || slices.Contains(t.Consumers, name) || slices.ContainsFunc(t.Indexes, func(x *tables.Index) bool { return x.Name == name })
}

func (d *declaration) access(meta *Meta) *tables.Tx {
	switch {
	case meta.typeName != d.typeName && meta.typeName != "":
		return tables.Refusing(fmt.Errorf("table %q: %w: it belongs to type %q, and the operation to type %q", d.table.Name, ErrInvalidArgument, d.typeName, meta.typeName))
	case meta.command().Tables == nil:
		return tables.Refusing(tables.ErrOutside)
	}
	return meta.command().Tables
}

// What the operations of a group get that is no object yet.
var (
	noRows      = tables.Reading(rows.None, nil)
	notAnObject = tables.Refusing(fmt.Errorf("%w: only objects have tables, and this group is still a state machine: see fleetctl doctor", ErrInvalidArgument))
)

// beginTables returns the access of one operation.
func (d *definition) beginTables(shared *tables.Tx, query bool) *tables.Tx {
	if shared == nil && query {
		shared = noRows
	} else if shared == nil {
		shared = notAnObject
	}
	return shared.Begin(d.tables)
}

// MaxTableBytes sets how large all tables, indexes and streams of one object may be: 1 byte to 64 GiB, and 10 GiB by default. It counts the encoded keys
// and rows. A change that grows beyond the limit fails with [ErrTablesFull].
//
// Call it in package variables. It panics for another number, or if d is not from [DefineObject]. It returns d.
func (d *Definition[S]) MaxTableBytes(n int64) *Definition[S] {
	d.core.setMaxTableBytes(n)
	return d
}

func (d *definition) setMaxTableBytes(n int64) {
	if n < 1 || n > 64<<30 {
		panic(fmt.Sprintf("group: type %q: MaxTableBytes is %d: give 1 byte to 64 GiB", d.name, n))
	}
	d.tableSchema().MaxBytes = n
}
