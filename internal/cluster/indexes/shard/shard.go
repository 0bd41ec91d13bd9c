// Package shard defines the objects that hold the entries of global indexes. They are ordinary objects, whose type every node has. A shard knows nothing of
// the indexed rows, so it never removes an entry without a proof. See globalindex.Entry.
package shard

import (
	"bytes"
	"errors"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// State is that of a shard.
type State struct {
	Bytes int64 `msgpack:"b"` // about those of its entries
}

// ErrReplaced is the answer of a group that has the name of a shard, but was recovered or restored since. It may lack entries.
var ErrReplaced = errors.New("the shard was replaced, so the index must be built again")

// A Contest is a key of a unique index that has had several entries or rows. It stays until a node has seen that it has at most one row.
type Contest struct {
	Key   []byte `msgpack:"k"`
	Since uint64 `msgpack:"s"` // the log index of its last reason
}

// Type is the type of shards.
var Type = group.DefineObject(globalindex.ShardType, func() *State { return new(State) }).MaxTableBytes(64 << 30).Errors(ErrReplaced)

var contests = group.Table(Type, "contests", func(c Contest) []byte { return c.Key })

// The operations. Each argument has the globalindex.Layout.Below of the shard.
var (
	Write    = group.CommandWithMeta(Type, "write", write)
	Prune    = group.CommandWithMeta(Type, "prune", write).FreesSpace()
	Scan     = group.QueryWithMeta(Type, "scan", scan)
	Hint     = group.QueryWithMeta(Type, "hint", hint)
	Describe = group.QueryWithMeta(Type, "describe", describe)
)

// Changes are applied in the order of their fields. They can be repeated, and may come late.
type Changes struct {
	Below  ident.GroupID       `msgpack:"b"`
	Remove []globalindex.Entry `msgpack:"r,omitempty"` // proofs
	// Claim adds entries only for keys that no other object has an entry for. The result has those other entries.
	Claim []globalindex.Entry `msgpack:"c,omitempty"`
	// Join adds the entries of unique keys that move between objects, in any case and without a contest. It needs
	// feature.TrackedKeys.
	Join []globalindex.Entry `msgpack:"j,omitempty"`
	// Add adds entries in any case. With Unique, keys that other objects have entries for are contested from then on.
	Add    []globalindex.Entry `msgpack:"a,omitempty"`
	Unique bool                `msgpack:"u,omitempty"`
	Twice  [][]byte            `msgpack:"t,omitempty"` // more keys that are contested
	Settle []Contest           `msgpack:"s,omitempty"` // these end, unless they have had another reason since
}

// A Rival is the entry of another object for the key of a claim. It lacks that key, because a session keeps its results, where no erase reaches them.
type Rival struct {
	Claim int               `msgpack:"c"` // its position
	Entry globalindex.Entry `msgpack:"e"`
}

// A writer is one command.
type writer struct {
	state    *State
	entries  table
	contests group.Rows[[]byte, Contest]
	index    uint64
	unique   bool
	claims   int // so far
	rivals   []Rival
}

func write(meta group.Meta, s *State, c Changes) (rivals []Rival, err error) {
	if meta.Group >= c.Below {
		return nil, ErrReplaced
	}
	w := &writer{state: s, entries: table{entries.In(meta)}, contests: contests.In(meta), index: meta.Index, unique: c.Unique}
	add := w.add
	if c.Unique {
		add = w.force
	}
	err = errors.Join(each(c.Remove, w.remove), each(c.Claim, w.claim), each(c.Join, w.join), each(c.Add, add),
		each(c.Twice, w.contest), each(c.Settle, w.settle))
	return w.rivals, err
}

func each[T any](all []T, do func(T) error) error {
	for _, one := range all {
		if err := do(one); err != nil {
			return err
		}
	}
	return nil
}

func sizeOf(e globalindex.Entry) int64 {
	return int64(2*(len(e.Place.Key)+len(e.Place.Object)+len(e.Place.Row)) + 40)
}

func (w *writer) remove(proof globalindex.Entry) error {
	r, found, err := w.entries.at(proof.Place)
	if !found || !proof.Disproves(&r.Entry) {
		return err
	}
	w.state.Bytes -= sizeOf(r.Entry)
	if _, err = w.entries.Delete(r.place()); err != nil || r.Sole || !w.unique {
		return err
	}
	return w.entries.promoteLast(proof.Place.Key)
}

// add stores an entry of an index that is not unique.
func (w *writer) add(e globalindex.Entry) error {
	old, found, err := w.entries.Get(e.Place)
	switch {
	case err != nil:
		return err
	case found:
		return w.renew(old, e)
	}
	return w.insert(row{Entry: e})
}

func (w *writer) insert(r row) error {
	w.state.Bytes += sizeOf(r.Entry)
	return w.entries.Put(r)
}

// renew merges an entry into the row of its place.
func (w *writer) renew(r row, e globalindex.Entry) error {
	old := r.Entry
	if e = old.Merged(e); e.Stamp == old.Stamp && e.Reserved == old.Reserved {
		return nil
	}
	return w.entries.Put(row{e, r.Sole})
}

// addAmong stores an entry of a unique index. all has the rows of its key.
func (w *writer) addAmong(all []row, e globalindex.Entry) error {
	for _, r := range all {
		if r.Entry.Place.Compare(&e.Place) == 0 {
			return w.renew(r, e)
		}
	}
	if len(all) > 0 && all[0].Sole {
		if err := w.entries.demote(all[0]); err != nil {
			return err
		}
	}
	return w.insert(row{e, len(all) == 0})
}

// others returns the entries of other objects among some rows.
func others(all []row, object string) (found []globalindex.Entry) {
	for _, r := range all {
		if r.Entry.Place.Object != object {
			found = append(found, r.Entry)
		}
	}
	return found
}

func (w *writer) claim(e globalindex.Entry) error {
	all, err := w.entries.withKey(e.Place.Key)
	rivals := others(all, e.Place.Object)
	for _, other := range rivals {
		other.Place.Key = nil
		w.rivals = append(w.rivals, Rival{w.claims, other})
	}
	if w.claims++; len(rivals) > 0 || err != nil {
		return err
	}
	return w.addAmong(all, e)
}

func (w *writer) join(e globalindex.Entry) error {
	all, err := w.entries.withKey(e.Place.Key)
	if err != nil {
		return err
	}
	return w.addAmong(all, e)
}

func (w *writer) force(e globalindex.Entry) error {
	all, err := w.entries.withKey(e.Place.Key)
	if len(others(all, e.Place.Object)) > 0 {
		err = w.contest(e.Place.Key)
	}
	if err != nil {
		return err
	}
	return w.addAmong(all, e)
}

func (w *writer) contest(key []byte) error { return w.contests.Put(Contest{key, w.index}) }

func (w *writer) settle(seen Contest) error {
	c, found, err := w.contests.Get(seen.Key)
	if found && c.Since == seen.Since {
		_, err = w.contests.Delete(c.Key)
	}
	return err
}

// A Range selects entries.
type Range struct {
	Below  ident.GroupID       `msgpack:"b"`
	Keys   [][]byte            `msgpack:"k,omitempty"` // all entries of these
	Places []globalindex.Place `msgpack:"e,omitempty"` // or exactly these
	Span   *globalindex.Span   `msgpack:"s,omitempty"` // or the first ones in this
	Prefix string              `msgpack:"p,omitempty"` // of the objects in a Span
}

// Entries answer a Range.
type Entries struct {
	Entries []globalindex.Entry `msgpack:"e"`
	Next    *globalindex.Place  `msgpack:"n,omitempty"` // after which the span goes on, nil if it is exhausted
}

// maxPassed is how many entries of other prefixes a scan passes over before it returns.
const maxPassed = 10_000

func scan(meta group.Meta, _ *State, r Range) (found Entries, err error) {
	if meta.Group >= r.Below {
		return found, ErrReplaced
	}
	t := table{entries.In(meta)}
	for _, key := range r.Keys {
		all, err := t.withKey(key)
		if err != nil {
			return found, err
		}
		for _, one := range all {
			found.Entries = append(found.Entries, one.Entry)
		}
	}
	for _, place := range r.Places {
		if one, has, err := t.at(place); err != nil {
			return found, err
		} else if has {
			found.Entries = append(found.Entries, one.Entry)
		}
	}
	if r.Span == nil {
		return found, nil
	}
	passed, last := 0, globalindex.Place{}
	for e, err := range t.within(r.Span) {
		if err != nil {
			return found, err
		}
		if len(found.Entries) >= r.Span.Limit || passed == maxPassed {
			found.Next = &last
			break
		}
		if last = e.Place; strings.HasPrefix(e.Place.Object, r.Prefix) {
			found.Entries = append(found.Entries, e)
		} else {
			passed++
		}
	}
	return found, nil
}

// A Key asks for a hint.
type Key struct {
	Below ident.GroupID `msgpack:"b"`
	Key   []byte        `msgpack:"k"`
}

// hint returns the object of a key's only entry, or "". It may be asked of any member, since the object has to confirm it.
func hint(meta group.Meta, _ *State, k Key) (object string, err error) {
	if meta.Group >= k.Below {
		return "", ErrReplaced
	}
	r, _, err := table{entries.In(meta)}.sole(k.Key)
	return r.Entry.Place.Object, err
}

// A Question asks for a Description.
type Question struct {
	Below ident.GroupID `msgpack:"b"`
	After []byte        `msgpack:"a"` // the key after which the contests begin
	Limit int           `msgpack:"n"` // of the contests
}

// A Description has the size of a shard, and some of its contests.
type Description struct {
	Entries  int       `msgpack:"e"`
	Bytes    int64     `msgpack:"b"`
	Contests []Contest `msgpack:"c"`
}

func describe(meta group.Meta, s *State, q Question) (d Description, err error) {
	if meta.Group >= q.Below {
		return d, ErrReplaced
	}
	d.Bytes = s.Bytes
	if d.Entries, err = entries.In(meta).Count(); err != nil {
		return d, err
	}
	for c, err := range contests.In(meta).From(q.After).All() {
		if err != nil || len(d.Contests) == q.Limit {
			return d, err
		}
		if !bytes.Equal(c.Key, q.After) {
			d.Contests = append(d.Contests, c)
		}
	}
	return d, nil
}
