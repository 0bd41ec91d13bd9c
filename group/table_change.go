package group

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// Renamed is [Definition.Renamed] for a field of the rows. A row gets the new name when it is next stored. It returns t.
func (t *TableOf[K, R]) Renamed(from, to string) *TableOf[K, R] {
	t.core.renameField(from, to)
	return t
}

// Dropped is [Definition.Dropped] for fields of the rows. A row loses them when it is next stored, once the builds of all members declare
// that. For a field inside a nested struct, list or map, a majority is enough. It returns t.
func (t *TableOf[K, R]) Dropped(paths ...string) *TableOf[K, R] {
	t.core.dropFields(paths)
	return t
}

// MigrateRows is [Migrate] for the rows of a table. A row is converted whenever it is read, and gets the new version when it is next stored. So keep
// all migrations. convert must be deterministic, and must not change the row's key. If it fails, reading that row returns [ErrStateMismatch].
// Keep [TableOf.Renamed] and [TableOf.Dropped] too: they also apply to Old.
//
// The new version is written only once a majority of an object's members can read it. The table's indexes are built again, as after [IndexOf.Version].
//
// Call it in package variables. It panics like Migrate. It returns t.
func MigrateRows[K, R, Old any](t *TableOf[K, R], version int, convert func(old Old) (R, error)) *TableOf[K, R] {
	t.core.mustBeOpen()
	t.core.must(tables.Migrate(t.core.form, version, convert))
	return t
}

// DroppedIndexes declares that indexes of older builds are no longer needed. An object deletes them when it is used, once the builds of all its
// members declare that. Without it, a build that lacks a unique index refuses puts.
//
// Call it in package variables. It panics if the table has such an index. It returns t.
func (t *TableOf[K, R]) DroppedIndexes(names ...string) *TableOf[K, R] {
	t.core.dropParts(names)
	return t
}

// DroppedTables declares that tables or streams of older builds are no longer needed. An object deletes them for good when it is used, once the builds
// of all its members declare that. Without it, they are kept. Do not use the names again: an object that is seldom used keeps its rows.
//
// Call it in package variables. It panics if the type has such a table or stream, or is not from [DefineObject]. It returns d.
func (d *Definition[S]) DroppedTables(names ...string) *Definition[S] {
	d.core.dropTables(names)
	return d
}

func (d *definition) dropTables(names []string) {
	for _, name := range names {
		s := d.tableSchema()
		if err := checkFree(name, s.Table(name) != nil, 0, 1); err != nil {
			panic(fmt.Sprintf("group: type %q: DroppedTables: %v", d.name, err))
		}
		s.Dropped = append(s.Dropped, name)
	}
}

// Renamed is [TableOf.Renamed] for the items of a stream. It panics for [Changes], which follow their table. It returns s.
func (s *StreamOf[T]) Renamed(from, to string) *StreamOf[T] {
	s.core.mustOwnItems()
	s.core.renameField(from, to)
	return s
}

// Dropped is [TableOf.Dropped] for the items of a stream. It panics for [Changes]. It returns s.
func (s *StreamOf[T]) Dropped(paths ...string) *StreamOf[T] {
	s.core.mustOwnItems()
	s.core.dropFields(paths)
	return s
}

// MigrateItems is [MigrateRows] for the items of a stream. It panics for [Changes]. It returns s.
func MigrateItems[T, Old any](s *StreamOf[T], version int, convert func(old Old) (T, error)) *StreamOf[T] {
	s.core.mustOwnItems()
	s.core.must(tables.Migrate(s.core.form, version, convert))
	return s
}

// DroppedConsumers is [TableOf.DroppedIndexes] for consumers. Without it, a consumer that the build lacks keeps the stream from being trimmed. It returns s.
func (s *StreamOf[T]) DroppedConsumers(names ...string) *StreamOf[T] {
	s.core.dropParts(names)
	return s
}

func (s *stream) mustOwnItems() {
	s.mustBeOpen()
	if s.form == nil {
		s.must(errors.New("it has the changes of a table: declare that on the table"))
	}
}

func (d *declaration) renameField(from, to string) {
	d.mustBeOpen()
	d.must(d.table.Form.Rename(from, to))
}

func (d *declaration) dropFields(paths []string) {
	d.mustBeOpen()
	for _, path := range paths {
		d.must(d.table.Form.Drop(path))
	}
}

func (d *declaration) dropParts(names []string) {
	for _, name := range names {
		d.must(checkFree(name, d.hasPart(name), 0, 1))
		d.table.Dropped = append(d.table.Dropped, name)
	}
}
