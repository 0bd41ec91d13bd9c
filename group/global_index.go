package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A GlobalIndexOf finds rows or states of type R in all objects of a type, by a key of type K. As a [GlobalRange], it has all of them. It is safe for
// concurrent use.
type GlobalIndexOf[K, R any] struct{ GlobalRange[K, R] }

// globalIndex is the core of a GlobalIndexOf.
type globalIndex struct {
	source  indexSource
	spec    globalindex.Spec
	version int
	since   int // see SameKeysSince; 0 if it was not called
	keys    *rowKeys
	// declared is first called when the type is in use, and all options are known.
	declared func() *globalindex.Declared
	stored   *globalindex.Source // set by declared
}

// globalIndexes are those of one type.
type globalIndexes struct {
	names    []string
	each     []func() *globalindex.Declared
	once     sync.Once
	declared []*globalindex.Declared
	options  func() []CallOption // of the type's calls
}

// GlobalIndexes serves globalindex.Of.
func (d *definition) GlobalIndexes() []*globalindex.Declared {
	g := &d.global
	g.once.Do(func() {
		for _, declared := range g.each {
			g.declared = append(g.declared, declared())
		}
	})
	return g.declared
}

// GlobalIndex adds an index over the rows that a table has in all objects. key returns what a row is found by, and must depend on nothing but the row.
// K follows the rules for the key of a [Table]. Rows with equal keys are in the order of their objects' names, and then of the table.
//
//	var byEmail = group.GlobalIndex(users, "email", func(u User) string { return u.Email }).Unique()
//	var byTime = group.GlobalIndex(orders, "time", func(o Order) time.Time { return o.At })
//
// An index that is not [GlobalIndexOf.Unique] may lag, usually by a fraction of a second, and writes never wait for it. A read may miss the newest
// rows, but each row that it returns has just been read from its object. See [GlobalRange.Including] to read your own writes.
//
// The fleet builds an index in the background once all its nodes have it. Until then, reads fail with [ErrIndexNotReady]. It builds the index again if the
// keys change, see [GlobalIndexOf.Version]. To notice that, each node calls key and the migrations with a few made-up
// rows when it starts, and ignores a panic.
//
// A key, the row's own key and the name of the object have at most 1,000 bytes together when they are encoded, where an integer takes up to 16 and a
// time up to 24. Beyond that, [Rows.Put] returns [ErrTableLimit]. Whoever may query an object may also read its rows through an index.
//
// Call GlobalIndex in package variables. It panics like [Table], and if the type has 16 global indexes or one of this name.
func GlobalIndex[K, Primary, R any](t *TableOf[Primary, R], name string, key func(R) K) *GlobalIndexOf[K, R] {
	return &GlobalIndexOf[K, R]{GlobalRange[K, R]{core: t.core.indexSource().add(name, oneKey(key))}}
}

// GlobalMultiIndex is [GlobalIndex] for rows that have any number of keys, with the rules and limits of a [MultiIndex].
func GlobalMultiIndex[K, Primary, R any](t *TableOf[Primary, R], name string, keys func(R) []K) *GlobalIndexOf[K, R] {
	return &GlobalIndexOf[K, R]{GlobalRange[K, R]{core: t.core.indexSource().add(name, manyKeys(keys))}}
}

// GlobalStateIndex is [GlobalIndex] for the states of a type of objects. An object is in it from its first successful command until it ends. The key is
// checked after the command's function has returned, so a duplicate fails the whole command with [ErrDuplicate].
//
// An empty key is a key like any other, so only one object can have it in a unique index. If the field is optional or
// is set later, leave such objects out with [GlobalIndexOf.Where].
func GlobalStateIndex[K, S any](d *Definition[S], name string, key func(S) K) *GlobalIndexOf[K, S] {
	return &GlobalIndexOf[K, S]{GlobalRange[K, S]{core: d.core.indexSource().add(name, oneKey(key))}}
}

// GlobalStateMultiIndex is [GlobalStateIndex] for states that have any number of keys, with the rules and limits of a [MultiIndex].
func GlobalStateMultiIndex[K, S any](d *Definition[S], name string, keys func(S) []K) *GlobalIndexOf[K, S] {
	return &GlobalIndexOf[K, S]{GlobalRange[K, S]{core: d.core.indexSource().add(name, manyKeys(keys))}}
}

// add adds an index, and returns the range of all its rows.
func (s indexSource) add(name string, keys *rowKeys) globalRange {
	x := &globalIndex{source: s, keys: keys, version: 1}
	x.spec = globalindex.Spec{
		Shape: globalindex.Shape{Name: name, Table: s.table}, KeyShape: keys.format.Shape, Shards: globalindex.DefaultShards,
	}
	all := s.all
	x.must(errors.Join(keys.invalid, checkDefinition(name, maxTableName, keys.missing())))
	x.must(checkFree(name, slices.Contains(all.names, name), len(all.names), globalindex.MaxIndexes))
	x.declared = sync.OnceValue(x.declare)
	all.names, all.each = append(all.names, name), append(all.each, x.declared)
	return globalRange{index: x}
}

// must panics if the type is in use, or for the error of a declaration.
func (x *globalIndex) must(err error) {
	if x.source.mustBeOpen(); err != nil {
		panic(fmt.Sprintf("group: global index %q of type %q: %v", x.spec.Name, x.source.typeName, err))
	}
}

// Unique makes the index exact: no two rows have the same key, and [GlobalRange.Get] is linearizable. [Rows.Put] returns [ErrDuplicate] for a key that
// another row has, in commands, timers, messages, transactions, edits and imports alike. A key is free as soon as the
// removal of its row is committed. A transaction can move a key to another object, by deleting its row before it
// inserts the new one.
//
// A write that takes a key waits for one more commit, and so do the writes of the same object that share its log entry. While the key's part of the index or
// its former owner is unavailable, such writes and lookups of the key fail with an error for which [IsTemporary] is true. All other writes work,
// but a timer or a message that waits for a key holds up those that must follow it.
//
// If existing rows have duplicates, fleetctl doctor lists them, and the index is not ready until they are changed or deleted. A build that lacks the index
// or computes other keys cannot change the rows, and hands the object to a replica that can. See [GlobalIndexOf.Dropped].
//
// Call it where the index is defined. It returns x.
func (x *GlobalIndexOf[K, R]) Unique() *GlobalIndexOf[K, R] {
	x.core.index.must(nil)
	x.core.index.spec.Unique = true
	return x
}

// Taken reports whether an error says that another row has a key in this index, and not in another one. It works inside a command and for its caller, as long
// as the error keeps its text. It goes by the name, so give the indexes of types that share a transaction different names.
func (x *GlobalIndexOf[K, R]) Taken(err error) bool { return x.core.index.taken(err) }

func (x *globalIndex) taken(err error) bool {
	return errors.Is(err, ErrDuplicate) && strings.Contains(err.Error(), fmt.Sprintf("global index %q", x.spec.Name))
}

// Where leaves out the rows for which keep returns false. Call it where the index is defined. It returns x.
func (x *GlobalIndexOf[K, R]) Where(keep func(R) bool) *GlobalIndexOf[K, R] {
	x.core.index.must(nil)
	x.core.index.keys.where = untypedFilter(keep)
	return x
}

// Version tells the forms of an index apart. It is 1 by default. Give a new one whenever its functions return something else for any row. The fleet then
// builds the index again once all nodes have that version, as it does after a migration of the rows, see
// [GlobalIndexOf.SameKeysSince]. Until that is complete, reads fail, and a unique
// index lets no row take a key. To avoid that, add an index with another name, and drop the old one when the new one is ready.
//
// Call it where the index is defined. It panics if n is not positive. It returns x.
func (x *GlobalIndexOf[K, R]) Version(n int) *GlobalIndexOf[K, R] {
	x.core.index.setVersion(n)
	return x
}

func (x *globalIndex) setVersion(n int) {
	if x.must(nil); n < 1 {
		x.must(fmt.Errorf("it has version %d: give a positive one", n))
	}
	x.version = n
}

// SameKeysSince declares that the migrations after a version of the rows or states change no keys of this index. The fleet then keeps the index as it is, so a
// deploy with such a migration interrupts no reads or writes. Give the version that the rows had when the index was last built, and keep the declaration.
//
// Old nodes and clients read a migrated row like the result of a query: by the names of its fields, with zero for a
// field that is gone. Their read fails with [ErrStateMismatch] if a field has another type, or if a field of the key is
// gone. grouptest.Pin and fleetctl node check report such a migration.
//
// Call it where the index is defined. It panics if version is not positive. It returns x.
func (x *GlobalIndexOf[K, R]) SameKeysSince(version int) *GlobalIndexOf[K, R] {
	x.core.index.setSameKeysSince(version)
	return x
}

func (x *globalIndex) setSameKeysSince(version int) {
	if x.must(nil); version < 1 {
		x.must(fmt.Errorf("SameKeysSince is %d: give a positive version", version))
	}
	x.since = version
}

// Shards sets over how many objects a new index is spread: 1 to 1,024, and 4 by default. More of them take more writes, but each page asks all of them. The
// fleet doubles the number when they have 2 GiB each, and fleetctl index rebuild changes it while the index is in use.
// Without this call, a fleet of 15 nodes or more gives a new index one shard for every three nodes.
//
// Call it where the index is defined. It panics for another number. It returns x.
func (x *GlobalIndexOf[K, R]) Shards(n int) *GlobalIndexOf[K, R] {
	x.core.index.setShards(n)
	return x
}

func (x *globalIndex) setShards(n int) {
	if x.must(nil); n < 1 || n > globalindex.MaxShards {
		x.must(fmt.Errorf("it has %d shards: give 1 to %d", n, globalindex.MaxShards))
	}
	x.spec.Shards, x.spec.Exact = n, n == globalindex.DefaultShards
}

// Dropped makes the fleet delete the index once all nodes say so. Until then this build keeps it up to date, so a canary or a rollback is safe. A later
// deploy can remove the declaration. Only a unique index needs this step: any other is deleted when no node has it any longer.
//
// Call it where the index is defined. It returns x.
func (x *GlobalIndexOf[K, R]) Dropped() *GlobalIndexOf[K, R] {
	x.core.index.must(nil)
	x.core.index.spec.Dropped = true
	return x
}

func (x *globalIndex) declare() *globalindex.Declared {
	d := &globalindex.Declared{Spec: x.spec, KeyFromJSON: x.keyFromJSON, Multi: x.keys.many != nil}
	d.EmptyKey = x.keys.format.Encode(newValue(x.keys.format.Type))
	x.stored = x.source.rows()
	x.stored.SetForms(d, x.version, x.since, x.keysOf)
	if o := calloption.Resolve(x.source.all.options()).OnDemand; o != nil {
		d.Replicas, d.Require = o.Replicas, o.Require
	}
	d.KeysOf = func(b []byte) (keys tables.KeySet, err error) {
		err = x.decode(b, func(row any) { keys = x.keysOf(row) })
		return keys, err
	}
	return d
}

func (x *globalIndex) keysOf(row any) tables.KeySet { return x.keys.all(row, nil) }

// decode passes a stored row or state to a function that computes its keys.
func (x *globalIndex) decode(b []byte, use func(row any)) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("global index %q: its key function or a migration panics at %s (%.200s): %w", x.spec.Name, panicSite(), fmt.Sprint(p), ErrStateMismatch)
		}
	}()
	row, err := x.stored.Decode(b)
	if err == nil {
		use(row)
	}
	return err
}

// panicSite returns the file and line of a panic. Call it from the deferred function that recovers.
func panicSite() string {
	callers := make([]uintptr, 8)
	for frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers)]); ; {
		if f, more := frames.Next(); !more || !strings.HasPrefix(f.Function, "runtime.") {
			return fmt.Sprintf("%s:%d", path.Base(f.File), f.Line)
		}
	}
}

func (x *globalIndex) keyFromJSON(text []byte) ([]byte, error) {
	format := x.keys.format
	key := newValue(format.Type)
	err := json.Unmarshal(text, key)
	if err != nil {
		return nil, fmt.Errorf("%w: the key of global index %q is a %s: %v",
			ErrInvalidArgument, x.spec.Name, format.Type, err)
	}
	return format.Encode(key), nil
}
