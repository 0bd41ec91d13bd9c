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

var (
	entries  = group.Table(Type, "entries", func(e globalindex.Entry) globalindex.Place { return e.Place })
	contests = group.Table(Type, "contests", func(c Contest) []byte { return c.Key })
)

// The operations. Each argument has the globalindex.Layout.Below of the shard.
var (
	Write    = group.CommandWithMeta(Type, "write", write)
	Prune    = group.CommandWithMeta(Type, "prune", write).FreesSpace()
	Scan     = group.QueryWithMeta(Type, "scan", scan)
	Describe = group.QueryWithMeta(Type, "describe", describe)
)

// Changes are applied in the order of their fields. They can be repeated, and may come late.
type Changes struct {
	Below  ident.GroupID       `msgpack:"b"`
	Remove []globalindex.Entry `msgpack:"r,omitempty"` // proofs
	// Claim adds entries only for keys that no other object has an entry for. The result has those other entries.
	Claim []globalindex.Entry `msgpack:"c,omitempty"`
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
	entries  group.Rows[globalindex.Place, globalindex.Entry]
	contests group.Rows[[]byte, Contest]
	index    uint64
	claims   int // so far
	rivals   []Rival
}

func write(meta group.Meta, s *State, c Changes) (rivals []Rival, err error) {
	if meta.Group >= c.Below {
		return nil, ErrReplaced
	}
	w := &writer{state: s, entries: entries.In(meta), contests: contests.In(meta), index: meta.Index}
	add := w.put
	if c.Unique {
		add = w.force
	}
	err = errors.Join(each(c.Remove, w.remove), each(c.Claim, w.claim), each(c.Add, add), each(c.Twice, w.contest), each(c.Settle, w.settle))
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
	e, found, err := w.entries.Get(proof.Place)
	if !found || !proof.Disproves(&e) {
		return err
	}
	w.state.Bytes -= sizeOf(e)
	_, err = w.entries.Delete(proof.Place)
	return err
}

func (w *writer) put(e globalindex.Entry) error {
	old, found, err := w.entries.Get(e.Place)
	if err != nil {
		return err
	}
	if !found {
		w.state.Bytes += sizeOf(e)
	} else if e = old.Merged(e); e.Stamp == old.Stamp && e.Reserved == old.Reserved {
		return nil
	}
	return w.entries.Put(e)
}

// others returns the entries of other objects for the key of one.
func (w *writer) others(e globalindex.Entry) (found []globalindex.Entry, err error) {
	for other, err := range w.entries.Match(e.Place, 1).All() {
		if err != nil {
			return nil, err
		}
		if other.Place.Object != e.Place.Object {
			found = append(found, other)
		}
	}
	return found, nil
}

func (w *writer) claim(e globalindex.Entry) error {
	others, err := w.others(e)
	for _, other := range others {
		other.Place.Key = nil
		w.rivals = append(w.rivals, Rival{w.claims, other})
	}
	if w.claims++; len(others) > 0 || err != nil {
		return err
	}
	return w.put(e)
}

func (w *writer) force(e globalindex.Entry) error {
	others, err := w.others(e)
	if len(others) > 0 {
		err = w.contest(e.Place.Key)
	}
	if err != nil {
		return err
	}
	return w.put(e)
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
	for _, key := range r.Keys {
		for e, err := range entries.In(meta).Match(globalindex.Place{Key: key}, 1).All() {
			if err != nil {
				return found, err
			}
			found.Entries = append(found.Entries, e)
		}
	}
	for _, place := range r.Places {
		if e, has, err := entries.In(meta).Get(place); err != nil {
			return found, err
		} else if has {
			found.Entries = append(found.Entries, e)
		}
	}
	if r.Span == nil {
		return found, nil
	}
	passed, last := 0, globalindex.Place{}
	for e, err := range within(entries.In(meta).Range, r.Span).All() {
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

func within(r group.Range[globalindex.Place, globalindex.Entry], s *globalindex.Span) group.Range[globalindex.Place, globalindex.Entry] {
	if r = r.From(globalindex.Place{Key: s.Low}); s.Bounded {
		r = r.Before(globalindex.Place{Key: s.High})
	}
	switch {
	case s.Reverse && s.After != nil:
		return r.Before(*s.After).Reverse()
	case s.Reverse:
		return r.Reverse()
	case s.After != nil:
		return r.After(*s.After)
	}
	return r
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
