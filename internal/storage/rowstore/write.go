package rowstore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Attach returns a writer whose Commit also stores the changes, which must be the delta in the snapshot, and deletes the member's other rows.
// changes is nil if the snapshot has no delta. The caller commits one snapshot of a member at a time.
func (s *Store) Attach(k store.Key, w store.SnapshotWriter, changes *rows.Frozen) store.SnapshotWriter {
	if changes == nil && s.setsOf(k) == nil {
		return w
	}
	return &Writer{SnapshotWriter: w, store: s, owner: k, changes: changes}
}

// A Writer is the snapshot of a member that has or had rows on disk. Its Commit may take long.
type Writer struct {
	store.SnapshotWriter
	store    *Store
	owner    store.Key
	changes  *rows.Frozen
	received *set // which Abort deletes
	moved    bool // see Receive
}

func setOf(changes *rows.Frozen) *set { return changes.Disk().(*view).set }

// Commit implements store.SnapshotWriter.
func (w *Writer) Commit(header store.Snapshot) error {
	if w.changes != nil { // whoever finds the new snapshot opens its rows after the write
		setOf(w.changes).mu.Lock()
		defer setOf(w.changes).mu.Unlock()
	}
	if err := w.syncBase(); err != nil {
		if !errors.Is(err, store.ErrFull) {
			w.Abort()
		}
		return err
	}
	err := w.SnapshotWriter.Commit(header)
	if w.received != nil && !errors.Is(err, store.ErrFull) { // after another error, the snapshot may still be on the disk
		w.received.receiving.Store(false)
		w.received = nil
	}
	if err != nil {
		return err
	}
	keep := uint64(0)
	if w.changes != nil {
		keep = w.changes.Disk().ID()
		t := setOf(w.changes)
		atomics.Store(&t.unwritten, new(t.write(w.changes))) // after an error, the next snapshot has these changes again
	}
	w.store.sweep(w.owner, keep)
	return nil
}

// syncBase makes durable the rows that the delta builds on. Until now the former snapshot had the last of them.
func (w *Writer) syncBase() error {
	if w.changes == nil {
		return nil
	}
	s := w.store
	kv, err := s.open()
	if err != nil {
		return err
	}
	if written := s.written.Load(); setOf(w.changes).written.Load() > s.synced.Load() {
		if err := kv.Sync(); err != nil {
			return fmt.Errorf("sync the rows: %w", err)
		}
		s.synced.Store(written) // a lower count than another caller's only costs a sync
	}
	return w.changes.Disk().Err()
}

// Abort implements store.SnapshotWriter. It does not wait for the KV.
func (w *Writer) Abort() {
	w.SnapshotWriter.Abort()
	if t := w.received; t != nil {
		w.received = nil
		t.deleted.Store(true)
		w.store.config.Exec.Go(func() { _ = t.delete() })
	}
}

// write gives the KV the changes since the set's last write. The caller holds mu.
func (t *set) write(changes *rows.Frozen) error {
	kv, err := t.store.open()
	if err != nil {
		return err
	}
	was, all := atomics.Load(&t.current), changes.Rows()
	if err := was.Err(); err != nil {
		return err
	}
	next := t.newView(kv, manifest{all.Total(), all.Spaces()})
	t.delta.Store(0)
	if next.total == was.total { // the same rows
		changes.Stored(was)
		return nil
	}
	var written int64
	if err := kv.Write(int(changes.Buffered()), func(b Batch) { written = next.fill(b, was, changes) }); err != nil {
		return err
	}
	t.delta.Store(written)
	t.addGarbage(max(0, was.total.Bytes+written-next.total.Bytes))
	t.written.Store(t.store.written.Add(1))
	t.store.growCache(next.total.Bytes - was.total.Bytes)
	for _, space := range next.spaces {
		known := next.known[space]
		if before := was.known[space]; before != nil && changes.Inherits(space) {
			known.cached = before.cached
		}
		known.cached.Update(changes.Changes(space), changes.InUse())
	}
	t.become(next)
	changes.Stored(next)
	if t.peak = max(t.peak, next.total.Bytes); t.store.WorthReclaiming(t.peak, next.total.Bytes) {
		t.peak = next.total.Bytes
		t.reclaim()
	}
	return nil
}

// Unwritten returns why the delta of a member's last snapshot is not in the KV, or nil.
func (s *Store) Unwritten(k store.Key) error {
	for _, t := range s.setsOf(k) {
		if why := atomics.Load(&t.unwritten); why != nil && *why != nil {
			return *why
		}
	}
	return nil
}

// WorthReclaiming reports whether rows have shrunk so much that their space should be given back now.
func (s *Store) WorthReclaiming(from, to int64) bool {
	share := int64(4)
	if s.Level() >= Scarce {
		share = leastGarbage
	}
	return from-to > max(from, s.config.SpillBytes)/share
}

// MakeRoom lets the KV give up what it keeps for a full disk, so that a member can save the snapshot that frees its deleted rows.
func (s *Store) MakeRoom(k store.Key) {
	for _, t := range s.setsOf(k) {
		if atomics.Load(&t.current).from != nil {
			s.kv().Reclaim(t.keys().After(append(t.prefix, manifestTag)))
		}
	}
}

// fill returns the bytes of the keys and values that it has put into the batch.
func (v *view) fill(b Batch, was *view, changes *rows.Frozen) (written int64) {
	var stored []byte
	for _, space := range was.spaces {
		if !changes.Inherits(space) {
			b.DeleteRange(rows.Range{}.Prefix(v.set.appendKey(nil, space, nil)))
		}
	}
	for _, space := range v.spaces {
		highest, known := []byte(nil), false
		if k := was.known[space]; k != nil {
			highest, known = k.highest, k.hasHighest
		}
		for key, value := range changes.Changes(space) {
			stored = v.set.appendKey(stored[:0], space, key)
			written += int64(len(key) + len(value))
			if b.Set(stored, value); bytes.Compare(key, highest) > 0 {
				highest = key
			}
		}
		if known || !changes.Inherits(space) {
			v.known[space].highest, v.known[space].hasHighest = bytes.Clone(highest), true
		}
	}
	b.Set(append(v.set.prefix, manifestTag), v.encode())
	return written
}

// sweep deletes a member's sets but one, and those that it is receiving.
func (s *Store) sweep(k store.Key, keep uint64) {
	for _, t := range s.setsOf(k) {
		if t.id != keep && (!t.receiving.Load() || t.deleted.Load()) {
			_ = t.delete() // the next sweep tries again
		}
	}
}

// Delete deletes the rows of a member whose snapshot is gone.
func (s *Store) Delete(k store.Key) (err error) {
	for _, t := range s.setsOf(k) {
		err = errors.Join(err, t.delete())
	}
	return err
}

func (t *set) delete() (err error) {
	s := t.store
	t.deleted.Store(true)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case atomics.Load(&t.current).from == nil:
	case atomics.Load(&t.damage) != nil:
		err = s.kv().Excise(t.keys())
	default:
		err = s.kv().Write(0, func(b Batch) { b.DeleteRange(t.keys()) })
		s.kv().Reclaim(t.keys())
	}
	if err != nil {
		return err
	}
	t.become(&view{set: t})
	t.forgetGarbage()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sets[t.owner] = slices.DeleteFunc(slices.Clone(s.sets[t.owner]), func(o *set) bool { return o == t }); len(s.sets[t.owner]) == 0 {
		delete(s.sets, t.owner)
	}
	return nil
}
