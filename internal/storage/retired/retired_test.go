package retired

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func open(t *testing.T, s store.Store, forget bool) *List {
	t.Helper()
	l, err := Open(s, forget, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func merge(t *testing.T, l *List, lists ...[]byte) {
	t.Helper()
	for _, list := range lists {
		if err := l.Merge(list); err != nil {
			t.Fatal(err)
		}
	}
}

func TestListsBecomeEqualInAnyOrder(t *testing.T) {
	a, b := open(t, store.OpenMemory("a"), false), open(t, store.OpenMemory("b"), false)
	var added []ident.GroupID
	a.OnAdded = func(groups []ident.GroupID) { added = append(added, groups...) }
	merge(t, a, Notice(9, noon), Notice(5, noon))
	merge(t, b, Notice(7, noon), Notice(9, noon.Add(time.Hour)))
	if a.Digest() == b.Digest() || a.Has(7) {
		t.Fatal("the lists are equal before they have met")
	}
	before := a.Bytes()
	merge(t, a, b.Bytes())
	merge(t, b, before)
	if a.Digest() != b.Digest() || !slices.Equal(b.Groups(), []ident.GroupID{5, 7, 9}) || b.Has(6) {
		t.Errorf("the lists have %v and %v", a.Groups(), b.Groups())
	}
	if !slices.Equal(added, []ident.GroupID{9, 5, 7}) {
		t.Errorf("the node has heard of %v", added)
	}
}

func TestAListOutlastsARestartButNotARestore(t *testing.T) {
	s := store.OpenMemory("a")
	merge(t, open(t, s, false), Notice(5, noon))
	if !open(t, s, false).Has(5) {
		t.Error("a restart has lost the list")
	}
	if open(t, s, true).Has(5) || open(t, s, false).Has(5) {
		t.Error("a restored directory keeps the list")
	}
}

func TestADamagedListIsEmptyAndANewerOneIsRefused(t *testing.T) {
	s := store.OpenMemory("a")
	if err := s.Put(storeKey, []byte{format, 5}); err != nil || open(t, s, false).Digest() != 0 {
		t.Errorf("a damaged list has groups: %v", err)
	}
	if err := s.Put(storeKey, []byte{format + 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(s, false, nil); !errors.Is(err, binfmt.ErrUnknownVersion) {
		t.Errorf("a newer format: %v", err)
	}
}

type fullStore struct {
	store.Store
	full bool
}

func (s *fullStore) Put(key string, value []byte) error {
	if s.full {
		return store.ErrFull
	}
	return s.Store.Put(key, value)
}

func TestAFullDiskDelaysOnlyTheWrite(t *testing.T) {
	s := &fullStore{Store: store.OpenMemory("a"), full: true}
	l := open(t, s, false)
	merge(t, l, Notice(5, noon))
	if !l.Has(5) {
		t.Error("the group is not retired")
	}
	s.full = false
	if err := l.Save(); err != nil || !open(t, s, false).Has(5) {
		t.Errorf("the list is not saved: %v", err)
	}
}

// The groups are as far apart as they can be, so the list has its largest size.
func TestAFullListFitsTheStoreAndDropsItsOldestGroup(t *testing.T) {
	const step = 1 << 62 / MaxGroups
	entries := make([]entry, MaxGroups)
	for i := range entries {
		entries[i] = entry{group: ident.GroupID(i+1) * step, hour: maxHour - 1}
	}
	entries[500].hour--
	s := store.OpenMemory("a")
	merge(t, open(t, s, false), encode(entries), encode([]entry{{group: 5, hour: maxHour}}))
	l := open(t, s, false)
	if !l.Has(5) || l.Has(entries[500].group) || len(l.Groups()) != MaxGroups {
		t.Errorf("it has %d groups, the newest: %t, the oldest: %t", len(l.Groups()), l.Has(5), l.Has(entries[500].group))
	}
}

func FuzzDecode(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("list", encode([]entry{{5, 490_000}, {6, 490_001}, {1 << 52, 490_000}}))
	seeds.Add("catalog", encode([]entry{{ident.Catalog, 1}}))
	seeds.Add("twice", encode([]entry{{5, 1}, {5, 1}}))
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		entries, err := decode(b)
		if err != nil {
			return
		}
		v := newVersion(entries)
		for _, e := range entries {
			if !v.has(e.group) || e.group.IsCatalog() {
				t.Fatalf("group %s is a catalog, or is not found", e.group)
			}
		}
		again, err := decode(v.encoded)
		if err != nil || !bytes.Equal(newVersion(again).encoded, v.encoded) {
			t.Fatalf("the list changes when it is read again: %v", err)
		}
	})
}
