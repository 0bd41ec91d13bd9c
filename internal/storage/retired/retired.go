// Package retired keeps a node's list of the groups that must never serve again.
//
// A group normally ends with an entry of its own log, so its replicas refuse calls by themselves. But an operator can
// replace or remove a group whose majority is missing. If that majority returns, it can elect a leader and acknowledge
// commands that nobody will see again. Such a group is therefore retired: every node stores its ID, and passes it on to
// the nodes that it meets.
//
// Lists merge by union, so they need no order and no leader. They work while the catalog is down, and outlast a
// recovery of the catalog from an old copy.
package retired

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// MaxGroups is how many groups a list has at most. Beyond that, it drops those that were retired first.
const MaxGroups = 100_000

const storeKey = "retired"

// A List is safe for concurrent use. A nil List is empty, and can be read.
type List struct {
	// OnAdded gets the groups that a merge has added, once Has reports them. It must not block, and must be set before
	// the first merge.
	OnAdded func([]ident.GroupID)

	store   store.Store
	log     *slog.Logger
	current atomics.Pointer[version]
	merging sync.Mutex
	saving  sync.Mutex
	saved   *version // guarded by saving
}

// Open reads the list of a store. With forget, it empties the list instead: after all data directories were restored,
// the retired groups may be in use again.
func Open(s store.Store, forget bool, log *slog.Logger) (*List, error) {
	b, err := s.Get(storeKey)
	var entries []entry
	if err == nil && forget {
		err = s.Put(storeKey, nil)
	} else if err == nil {
		entries, err = decode(b)
	}
	if errors.Is(err, store.ErrCorrupt) || errors.Is(err, errMalformed) {
		log.Warn("the list of retired groups is damaged; this node gets it from the others", "error", err)
	} else if err != nil && !errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("read the list of retired groups: %w", err)
	}
	l := &List{store: s, log: log, saved: newVersion(entries)}
	atomics.Store(&l.current, l.saved)
	return l, nil
}

func (l *List) load() *version {
	if l == nil {
		return &empty
	}
	return atomics.Load(&l.current)
}

// Has reports whether a group is retired. It takes no lock.
func (l *List) Has(g ident.GroupID) bool {
	v := l.load()
	return len(v.entries) > 0 && v.has(g)
}

// Groups returns the retired groups in ascending order.
func (l *List) Groups() (groups []ident.GroupID) {
	for _, e := range l.load().entries {
		groups = append(groups, e.group)
	}
	return groups
}

// Digest identifies the contents of the list. It is 0 for an empty list.
func (l *List) Digest() uint64 { return l.load().digest }

// Bytes returns the list for another node's Merge. The caller must not change them.
func (l *List) Bytes() []byte { return l.load().encoded }

// Notice returns a list of one group, for Merge.
func Notice(g ident.GroupID, at time.Time) []byte {
	return encode([]entry{{group: g, hour: min(uint64(max(at.Unix(), 0)/3600), maxHour)}})
}

// Merge adds the groups of another list, and saves the result. It fails only if it cannot read that list. If the disk
// is full, the groups count as retired all the same, and a later call of Save stores them.
func (l *List) Merge(list []byte) error {
	theirs, err := decode(list)
	if err != nil {
		return fmt.Errorf("merge a list of retired groups: %w", err)
	}
	if !l.add(theirs) {
		_ = l.Save() // waits for a concurrent merge of the same groups, which reports a failure
		return nil
	}
	if err := l.Save(); err != nil {
		l.log.Warn("the list of retired groups is not saved yet", "error", err)
	}
	return nil
}

// add reports whether the list has changed.
func (l *List) add(theirs []entry) bool {
	l.merging.Lock()
	defer l.merging.Unlock()
	before := l.load()
	entries := union(before.entries, theirs)
	if slices.Equal(entries, before.entries) {
		return false
	}
	atomics.Store(&l.current, newVersion(entries))
	var added []ident.GroupID
	for _, e := range theirs {
		if !before.has(e.group) && l.Has(e.group) {
			added = append(added, e.group)
		}
	}
	if len(added) > 0 && l.OnAdded != nil {
		l.OnAdded(added)
	}
	return true
}

// Save makes the list durable, if it has changed. Concurrent calls share a write.
func (l *List) Save() error {
	l.saving.Lock()
	defer l.saving.Unlock()
	v := l.load()
	if v == l.saved {
		return nil
	}
	if err := l.store.Put(storeKey, v.encoded); err != nil {
		return err
	}
	l.saved = v
	return nil
}

// union has the same result in any order of merges, so the lists of all nodes become equal. The result is ordered by
// group.
func union(a, b []entry) []entry {
	all := make([]entry, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0].group < b[0].group:
			all, a = append(all, a[0]), a[1:]
		case a[0].group > b[0].group:
			all, b = append(all, b[0]), b[1:]
		default:
			all = append(all, entry{group: a[0].group, hour: max(a[0].hour, b[0].hour)})
			a, b = a[1:], b[1:]
		}
	}
	all = append(append(all, a...), b...)
	if len(all) <= MaxGroups {
		return all
	}
	slices.SortStableFunc(all, func(x, y entry) int { return cmp.Compare(x.hour, y.hour) })
	all = all[len(all)-MaxGroups:]
	slices.SortFunc(all, func(x, y entry) int { return cmp.Compare(x.group, y.group) })
	return all
}
