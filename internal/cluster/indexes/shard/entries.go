package shard

import (
	"errors"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// A row stores an entry. Nearly every key of a unique index has a single entry, which is stored under the key alone. A lookup can then read it like any
// row, from the cache, instead of scanning a range on disk. Such a row is in the right order too, since no other has its key.
type row struct {
	Entry globalindex.Entry `msgpack:"e"`
	Sole  bool              `msgpack:"s,omitempty"`
}

func (r row) place() globalindex.Place {
	if r.Sole {
		return globalindex.Place{Key: r.Entry.Place.Key}
	}
	return r.Entry.Place
}

var entries = group.Table(Type, "entries", row.place)

// A table is the entries in one command or query.
type table struct {
	group.Rows[globalindex.Place, row]
}

// sole returns the row of a key that is stored as its only entry.
func (t table) sole(key []byte) (row, bool, error) { return t.Get(globalindex.Place{Key: key}) }

// at returns the row of a place.
func (t table) at(place globalindex.Place) (row, bool, error) {
	if len(place.Row) == 0 { // it may be in a unique index
		if r, found, err := t.sole(place.Key); found || err != nil {
			return r, found && r.Entry.Place.Compare(&place) == 0, err
		}
	}
	return t.Get(place)
}

// withKey returns all rows of a key.
func (t table) withKey(key []byte) (all []row, err error) {
	for r, err := range t.Match(globalindex.Place{Key: key}, 1).All() {
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// demote stores the sole row of a key as one of several.
func (t table) demote(r row) error {
	_, err := t.Delete(r.place())
	return errors.Join(err, t.Put(row{Entry: r.Entry}))
}

// promoteLast makes the row of a key its sole one, if no other is left.
func (t table) promoteLast(key []byte) error {
	left, err := t.Match(globalindex.Place{Key: key}, 1).Page("", 2)
	if err != nil || len(left.Rows) != 1 || left.Next != "" {
		return err
	}
	if last := left.Rows[0]; t.Put(row{last.Entry, true}) == nil { // it only speeds up lookups, so a full disk must not fail the removal
		_, err = t.Delete(last.place())
	}
	return err
}

// within yields the entries of a span in its order.
func (t table) within(s *globalindex.Span) iter.Seq2[globalindex.Entry, error] {
	r := t.From(globalindex.Place{Key: s.Low})
	if s.Bounded {
		r = r.Before(globalindex.Place{Key: s.High})
	}
	switch {
	case s.Reverse && s.After != nil:
		r = r.Before(*s.After).Reverse()
	case s.Reverse:
		r = r.Reverse()
	case s.After != nil:
		r = r.After(*s.After)
	}
	return func(yield func(globalindex.Entry, error) bool) {
		// The sole entry of the cursor's key is stored before the cursor, whichever side of it the entry belongs on.
		offer := func(r row, err error) bool {
			return err == nil && r.Sole && !s.Contains(&r.Entry.Place) || yield(r.Entry, err)
		}
		if s.After != nil && !s.Reverse {
			if first, found, err := t.sole(s.After.Key); (found || err != nil) && !offer(first, err) {
				return
			}
		}
		r.All()(offer)
	}
}
