package kv

import (
	"cmp"
	"io"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// Store is the state of a group.
type Store struct {
	items   *btree.BTreeG[*Item] // by key; an item in a tree never changes, since snapshots share it
	version uint64               // of the newest item; not even a key that was deleted gets a version again

	expiring *btree.BTreeG[*Item] // the items that expire, by time; derived from the others
}

func newStore() *Store {
	return &Store{
		items: btree.NewG(32, func(a, b *Item) bool { return a.Key < b.Key }),
		expiring: btree.NewG(32, func(a, b *Item) bool {
			return cmp.Or(a.Expires.Compare(b.Expires), strings.Compare(a.Key, b.Key)) < 0
		}),
	}
}

func (s *Store) get(key string) Item {
	if i, found := s.items.Get(&Item{Key: key}); found {
		return *i
	}
	return Item{Key: key}
}

func (s *Store) set(meta group.Meta, key, value string, ttl int64) error {
	s.version++
	i := &Item{Key: key, Value: value, Found: true, Version: s.version}
	if ttl > 0 {
		i.Expires = meta.Time.Add(time.Duration(ttl) * time.Millisecond)
	}
	s.add(i)
	return s.setTimer(meta)
}

// add adds an item in place of the one with the same key.
func (s *Store) add(i *Item) {
	if old, found := s.items.ReplaceOrInsert(i); found {
		s.expiring.Delete(old)
	}
	if !i.Expires.IsZero() {
		s.expiring.ReplaceOrInsert(i)
	}
}

func (s *Store) remove(key string) (found bool) {
	old, found := s.items.Delete(&Item{Key: key})
	if found {
		s.expiring.Delete(old)
	}
	return found
}

// setTimer sets the group's timer for the next item that expires. There is one timer for all of them, since a group can have
// more items than timers.
func (s *Store) setTimer(meta group.Meta) error {
	next, some := s.expiring.Min()
	if !some {
		expire.Cancel(meta, "")
		return nil
	}
	return expire.Schedule(meta, "", next.Expires, group.None{})
}

// head is what a snapshot has beside the items.
type head struct {
	Version uint64 `msgpack:"v"`
}

// Snapshot implements group.Snapshotter. It takes no time: the copy shares the tree until either side changes.
func (s *Store) Snapshot() (func(io.Writer) error, error) {
	items, head := s.items.Clone(), head{s.version}
	return func(w io.Writer) error {
		return codec.WriteList(w, &head, items.Len(), func(yield func(*Item) bool) { items.Ascend(yield) })
	}, nil
}

// Restore implements group.Snapshotter.
func (s *Store) Restore(r io.Reader) error {
	var head head
	err := codec.ReadList(r, &head, func(i *Item) error {
		s.add(i)
		return nil
	})
	s.version = head.Version
	return err
}
