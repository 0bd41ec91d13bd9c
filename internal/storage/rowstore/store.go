// Package rowstore keeps the rows of large tables on disk, for all members of a node. It writes them together with the members' snapshots, and
// translates between the snapshots that a node stores and those that travel. DESIGN.md has the order of writes.
//
// Any goroutine may use it, but an event loop calls only what returns no error, and never Lend. A nil *Store keeps all rows in memory.
//
//	store.go     which sets of rows there are
//	verify.go    whether they have the rows that the snapshots need
//	view.go      reading a set, through package rowcache
//	write.go     changing a set, with a snapshot
//	transfer.go  snapshots that come and go
//	room.go      how much free space is enough
//	reclaim.go   when the space of deleted rows comes back
//	kv.go        what the embedded store must do; package pebblekv does it
package rowstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore/rowcache"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// ErrReplaced says that rows are gone because their member has a newer snapshot or was removed. Nothing is damaged.
var ErrReplaced = errors.New("the member's rows were replaced meanwhile")

// openedKey is in the node's store once the KV was opened.
const openedKey = "rows"

// The defaults of Options.
const (
	DefaultSpillBytes = 4 << 20
	DefaultCopyRate   = 128 << 20
)

// Options are the settings of a node.
type Options struct {
	Folder     Folder // nil: all rows stay in memory
	SpillBytes int64  // of memory, beyond which the rows of an object go to the disk
	CopyRate   int64  // bytes of rows a second that the node receives
	CacheBytes int64  // how much memory the KV uses at most
}

// Config has the parts of a Store.
type Config struct {
	Options
	Snapshots store.Store
	Exec      scheduler.Exec
	Rand      func(n int) int
	OnDamage  func(store.Key) // must not block
	OnFailure func(error)     // likewise
}

// Store has the rows on disk of one node.
type Store struct {
	config  Config
	suspect bool

	opening sync.Mutex
	closed  bool
	opened  atomics.Pointer[KV]

	mu   sync.RWMutex
	sets map[store.Key][]*set

	cache   rowcache.Cache
	lending sync.Mutex
	copies  scheduler.Pacer // of the rows that are received

	written, synced atomic.Uint64 // counts of writes
	bytes           atomic.Int64  // of all sets
	lent            atomic.Int64  // see Lend
	reserve         atomic.Int64  // of the volume
	resumed         atomic.Bool

	level              atomic.Int32 // a Level
	garbage            atomic.Int64 // of all sets
	uncounted          atomic.Bool  // an earlier process may have left garbage
	tidyAt, askedUntil atomic.Int64 // monotonic times, see Measure
	refusals           refusals
	moving             sync.Mutex // held from the admission of a planned move's rows until they are written
}

// A set has the rows of a member. There is a second one while the member receives a snapshot.
type set struct {
	store  *Store
	owner  store.Key
	id     uint64
	prefix []byte

	mu        sync.Mutex            // held while it is written
	current   atomics.Pointer[view] // changed while mu is held
	peak      int64                 // the most bytes since its space was reclaimed
	garbage   atomic.Int64          // bytes that were deleted or overwritten since then
	delta     atomic.Int64          // bytes of rows that the member's snapshot has too
	written   atomic.Uint64         // Store.written after its last write
	receiving atomic.Bool
	deleted   atomic.Bool
	damage    atomics.Pointer[error]
	unwritten atomics.Pointer[error]
}

// New returns nil if there is no Folder.
func New(c Config) *Store {
	if c.Folder == nil {
		return nil
	}
	c.SpillBytes, c.CopyRate = cmp.Or(c.SpillBytes, DefaultSpillBytes), cmp.Or(c.CopyRate, DefaultCopyRate)
	return &Store{config: c, sets: make(map[store.Key][]*set)}
}

// Resume finds the sets of an earlier process, and deletes those to which no snapshot refers. Call it before any member runs.
func (s *Store) Resume() error {
	if s == nil {
		return nil
	}
	if !s.config.Folder.Exists() {
		if _, err := s.config.Snapshots.Get(openedKey); err != nil {
			s.resumed.Store(true)
			return nil
		}
		s.suspect = true
	}
	err := s.list()
	if errors.Is(err, store.ErrCorrupt) { // all members with rows on disk will find them missing, and are rebuilt
		if kv := atomics.Swap(&s.opened, nil); kv != nil {
			_ = (*kv).Close()
		}
		s.suspect = true
		s.bytes.Store(0)
		s.mu.Lock()
		clear(s.sets)
		s.mu.Unlock()
		if err = s.config.Folder.SetAside(err); err == nil {
			err = s.list()
		}
	}
	if errors.Is(err, ErrNotCreated) { // the first snapshot that needs it tries again
		s.suspect = true
	} else if err != nil {
		return fmt.Errorf("open the rows on disk: %w", err)
	}
	s.resumed.Store(true)
	s.uncounted.Store(true)
	for _, k := range s.Members() {
		// What a start cannot explain stays until the member is removed: a part of the folder may have been set back.
		if header, ref, err := s.reference(k); errors.Is(err, store.ErrNotFound) || err == nil && s.has(k, ref) {
			s.sweep(k, ref.ID)
			if t := s.find(k, ref.ID); t != nil {
				t.delta.Store(header.Size)
			}
		} else {
			s.suspect = true
		}
	}
	return nil
}

// has reports whether the rows of a reference are here.
func (s *Store) has(k store.Key, ref rows.Reference) bool {
	sum := uint64(0)
	if t := s.find(k, ref.ID); t != nil && atomics.Load(&t.damage) != nil {
		return false
	} else if t != nil {
		sum = atomics.Load(&t.current).total.Sum
	}
	return sum == ref.Before || sum == ref.After
}

// Suspect reports whether Resume has found signs that members lack their rows. Those that are not loaded notice it only in a scrub.
func (s *Store) Suspect() bool { return s != nil && s.suspect }

func (s *Store) list() error {
	kv, err := s.open()
	if err != nil {
		return err
	}
	return s.listIn(kv, rows.Range{Reverse: true})
}

// listIn reads the last key of each set in a range, which has its manifest.
func (s *Store) listIn(kv KV, r rows.Range) error {
	for !r.Empty() {
		var key, value []byte
		if err := kv.Scan(r, func(k, v []byte) bool { key, value = k, v; return false }); err != nil {
			return s.listAround(kv, r, err)
		} else if key == nil {
			break
		}
		m, ok := decodeManifest(value)
		if !ok || len(key) != PrefixBytes+1 || key[PrefixBytes] != manifestTag {
			return fmt.Errorf("rows without a manifest of format %d: %w", manifestFormat, store.ErrFormat)
		}
		t := s.setAt(key)
		t.become(t.newView(kv, m))
		t.peak, r.High = m.total.Bytes, t.prefix
	}
	return nil
}

// listAround goes on after an error, if the KV has said which set is damaged.
func (s *Store) listAround(kv KV, r rows.Range, err error) error {
	for _, k := range s.Members() {
		for _, t := range s.setsOf(k) {
			if atomics.Load(&t.damage) != nil && !r.Prefix(t.prefix).Empty() {
				t.become(&view{set: t, from: kv})
				return errors.Join(s.listIn(kv, r.After(t.prefix)), s.listIn(kv, r.Before(t.prefix)))
			}
		}
	}
	return err
}

// setAt is add for a key of the set.
func (s *Store) setAt(key []byte) *set {
	owner, id := parsePrefix(key)
	return s.add(owner, id, false)
}

func (t *set) become(next *view) {
	t.store.bytes.Add(next.total.Bytes - atomics.Swap(&t.current, next).total.Bytes)
}

// open opens the KV when it is first needed.
func (s *Store) open() (KV, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.closed {
		return nil, store.ErrClosed
	}
	if s.kv() == nil {
		kv, err := s.config.Folder.Open(s.events())
		if err != nil {
			return nil, err
		}
		atomics.Store(&s.opened, &kv)
		_ = s.config.Snapshots.Put(openedKey, []byte{1}) // it only hastens a repair
	}
	return s.kv(), nil
}

// kv returns nil until it is open.
func (s *Store) kv() KV {
	if s != nil {
		if kv := atomics.Load(&s.opened); kv != nil {
			return *kv
		}
	}
	return nil
}

// IsOpen reports whether the node has or had rows on disk.
func (s *Store) IsOpen() bool { return s.kv() != nil }

// Close makes all reads and writes fail.
func (s *Store) Close() error {
	if s == nil {
		return nil
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.closed = true; s.kv() == nil {
		return nil
	}
	return s.kv().Close()
}

// add returns the set with an id, which is empty if it is new.
func (s *Store) add(k store.Key, id uint64, receiving bool) *set {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := withID(s.sets[k], id); t != nil {
		return t
	}
	t := &set{store: s, owner: k, id: id}
	for _, n := range [...]uint64{uint64(k.Group), uint64(k.Member), id} {
		t.prefix = slices.Clip(binary.BigEndian.AppendUint64(t.prefix, n))
	}
	t.receiving.Store(receiving)
	atomics.Store(&t.current, &view{set: t})
	s.sets[k] = append(slices.Clip(s.sets[k]), t)
	return t
}

func (s *Store) create(k store.Key, receiving bool) *set {
	return s.add(k, 1+uint64(s.config.Rand(math.MaxInt)), receiving)
}

// Create returns an empty disk for a member.
func (s *Store) Create(k store.Key) rows.Disk { return atomics.Load(&s.create(k, false).current) }

func withID(sets []*set, id uint64) *set {
	if i := slices.IndexFunc(sets, func(t *set) bool { return t.id == id }); i >= 0 {
		return sets[i]
	}
	return nil
}

func (s *Store) find(k store.Key, id uint64) *set { return withID(s.setsOf(k), id) }

func (s *Store) setsOf(k store.Key) []*set {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.sets[k]
}

// Has reports whether a member has rows here, or has had some that are not deleted yet.
func (s *Store) Has(k store.Key) bool { return s.setsOf(k) != nil }

// Members returns those that have rows here, in order.
func (s *Store) Members() []store.Key {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(s.sets), func(a, b store.Key) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Member, b.Member))
	})
}

// Bytes returns those of a member's keys and values, and apart from them those that it is receiving.
func (s *Store) Bytes(k store.Key) (own, received int64) {
	for _, t := range s.setsOf(k) {
		if bytes := atomics.Load(&t.current).total.Bytes; t.receiving.Load() {
			received += bytes
		} else {
			own += bytes
		}
	}
	return own, received
}

// Memory returns about how many bytes the KV uses: for its buffers, and for the indexes and filters of its files.
func (s *Store) Memory() int64 {
	if s.kv() == nil {
		return 0
	}
	most, rows := s.config.CacheBytes, s.bytes.Load()
	return min(most, rows, most/4+rows/32)
}

// Lend says how much memory nobody needs now, so that rows can be cached there. Memory does not count it. Dropping many rows takes seconds, and
// other calls do nothing meanwhile.
func (s *Store) Lend(bytes int64) {
	if s.kv() != nil && s.lending.TryLock() {
		defer s.lending.Unlock()
		s.kv().LimitMemory(max(s.Memory(), s.config.CacheBytes/4))
		s.lent.Store(bytes)
		s.cache.Resize(s.cacheBytes(0))
	}
}

// cacheBytes returns the size of the cache if the rows grow by so many bytes. It follows them, so that deleted rows do not stay for good.
func (s *Store) cacheBytes(growth int64) int64 {
	return min(s.lent.Load(), 4*(s.bytes.Load()+growth)+1<<20)
}

// growCache makes room for the rows of a write, which the next Lend would do too late.
func (s *Store) growCache(growth int64) {
	if growth > 0 && s.lending.TryLock() {
		defer s.lending.Unlock()
		s.cache.Resize(s.cacheBytes(growth))
	}
}

// Borrowed returns how much of that the cache uses.
func (s *Store) Borrowed() int64 {
	if s == nil {
		return 0
	}
	return s.cache.Bytes()
}

// BufferBytes returns how much memory the changes of so many bytes of rows may use until they go to the disk. Large tables get more, since the KV merges
// each write with more rows there. short says that the node lacks memory.
func (s *Store) BufferBytes(total int64, short bool) int64 {
	if short {
		return s.config.SpillBytes / 16
	}
	return max(s.config.SpillBytes, min(total/4, 8*s.config.SpillBytes, s.config.CacheBytes/2, s.reserve.Load()/32))
}

// Erase is KV.Erase.
func (s *Store) Erase(ctx context.Context) (err error) {
	if s.kv() == nil {
		return nil
	}
	for _, k := range s.Members() {
		for _, t := range s.setsOf(k) {
			if t.deleted.Load() {
				err = cmp.Or(err, t.delete())
			} else if t.receiving.Load() {
				err = fmt.Errorf("%s is still receiving rows, which may be old", k)
			}
		}
	}
	return cmp.Or(err, s.kv().Erase(ctx))
}

// fileDamaged fails the sets in a file. If there is none, nothing else would ever remove it.
func (s *Store) fileDamaged(first, last []byte, why error) {
	if len(first) < PrefixBytes {
		return
	}
	if !s.resumed.Load() {
		s.setAt(first)
	}
	first, owned := first[:PrefixBytes], false
	for _, k := range s.Members() {
		for _, t := range s.setsOf(k) {
			if bytes.Compare(first, t.prefix) <= 0 && bytes.Compare(t.prefix, last) < 0 {
				owned = true
				t.fail(why)
			}
		}
	}
	if kv := s.kv(); !owned && kv != nil {
		s.config.Exec.Go(func() { _ = kv.Excise(rows.Range{}.Prefix(first)) }) // the next compaction reports it again
	}
}

func (t *set) keys() rows.Range { return rows.Range{}.Prefix(t.prefix) }

// fail takes the error of a read.
func (t *set) fail(why error) {
	if why != nil && atomics.CompareAndSwap(&t.damage, nil, new(fmt.Errorf("its rows on disk: %w", why))) &&
		errors.Is(why, store.ErrCorrupt) {
		t.store.config.OnDamage(t.owner)
	}
}
