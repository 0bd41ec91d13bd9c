package group

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// An IndexOf finds the rows of a table by another key, of type K. It is safe for concurrent use.
type IndexOf[K, R any] struct {
	_    [0]func(*K, *R)
	core *index
}

// index is the core of an IndexOf.
type index struct {
	of    *table
	index *tables.Index
	keys  *rowKeys
}

// Index adds an index to a table. key returns what a row is found by, and must depend on nothing but the row. K follows the rules for the key of
// a [Table]: use a struct for several fields. Rows with equal keys are in the order of the table. An index covers one object, unlike a [GlobalIndex].
//
// A later build may add an index. An object builds it when it is used, once the builds of all its members have it. For more than 1 000 rows or
// 1 MiB it does so in the background, and until then reading the index returns [ErrIndexNotReady]. If a build without the index changes the
// table, the index is built again later.
//
// Call Index in package variables. It panics like Table, and if the table has 16 indexes.
func Index[K, Primary, R any](t *TableOf[Primary, R], name string, key func(R) K) *IndexOf[K, R] {
	return &IndexOf[K, R]{core: t.core.addIndex(name, oneKey(key))}
}

// MultiIndex is [Index] for rows that have any number of keys, such as their tags. A row without keys is left out, and a key that keys returns
// twice counts once. With [IndexOf.Unique], no two rows can share any key.
//
// A [Range] of the index has a row once for each of its keys that is in the range. So [Range.Only] has no row twice, but a wider range may, and
// [Range.Count], [Range.Skip] and [Range.Take] count each appearance. [Range.DeleteFirst] counts a row once.
//
// A row has at most 256 keys in one index. These have at most 64 KiB together, where each counts with the row's own key. Beyond that, [Rows.Put] returns
// [ErrTableLimit], and an index that is added later is not ready until the row is changed or deleted.
//
// A build may replace an Index with a MultiIndex of the same name, or the reverse. That has the effect of a new [IndexOf.Version].
func MultiIndex[K, Primary, R any](t *TableOf[Primary, R], name string, keys func(R) []K) *IndexOf[K, R] {
	return &IndexOf[K, R]{core: t.core.addIndex(name, manyKeys(keys))}
}

func (t *table) addIndex(name string, keys *rowKeys) *index {
	t.must(errors.Join(keys.invalid, checkDefinition(name, maxTableName, keys.missing())))
	t.must(checkFree(name, t.hasPart(name), len(t.indexes), tables.MaxIndexes))
	x := &index{of: t, keys: keys}
	x.index = &tables.Index{Name: name, IndexForm: tables.IndexForm{Version: 1, KeyShape: keys.format.Shape}}
	if keys.many != nil {
		x.index.KeyShape += tables.MultiKeyShape
	}
	t.table.Indexes, t.indexes = append(t.table.Indexes, x.index), append(t.indexes, keys)
	return x
}

// Unique makes [Rows.Put] return [ErrDuplicate] for a row whose key another row has. Each Put is checked by itself.
//
// If a later build adds the index, this holds once the builds of all members have it and it is built. If it meets duplicates,
// fleetctl doctor shows them, and it is not ready until they
// are changed or deleted. From then on, a build that lacks the index refuses puts, and while it is rebuilt, no row can get a new key in it.
//
// Call it where the index is defined. It returns x.
func (x *IndexOf[K, R]) Unique() *IndexOf[K, R] {
	x.core.of.mustBeOpen()
	x.core.index.Unique = true
	return x
}

// Where leaves out the rows for which keep returns false, such as those without an address in a unique index. Call it where the index is defined. It returns x.
func (x *IndexOf[K, R]) Where(keep func(R) bool) *IndexOf[K, R] {
	x.core.setWhere(untypedFilter(keep))
	return x
}

func (x *index) setWhere(keep func(row any) bool) {
	x.of.mustBeOpen()
	x.keys.where, x.index.Partial = keep, keep != nil
}

// Version tells the forms of an index apart. It is 1 by default. Give a new one whenever its functions return something else for any row: then each
// object builds it again. Without a new one, reading the index and changing its table fail with [ErrStateMismatch]. Call it where the index is defined. It panics if n is not positive. It returns x.
func (x *IndexOf[K, R]) Version(n int) *IndexOf[K, R] {
	x.core.setVersion(n)
	return x
}

func (x *index) setVersion(n int) {
	if x.of.mustBeOpen(); n < 1 {
		x.of.must(fmt.Errorf("index %q has version %d: give a positive one", x.index.Name, n))
	}
	x.index.Version = n
}

// In returns the rows in the order of the index. See [TableOf.In].
func (x *IndexOf[K, R]) In(meta Meta) Range[K, R] {
	return Range[K, R]{core: x.core.of.in(&meta, x.core)}
}
