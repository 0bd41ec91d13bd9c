package erasure

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// arrivals counts new members of old groups. Another node may fill them with what it has not erased yet.
type arrivals struct {
	below, count atomic.Uint64
	expected     atomic.Int32 // see ExpectSeeds
	marking      atomic.Bool  // SaveEraseMark runs
}

// NoteArrival is called when a member starts.
func (e *Eraser) NoteArrival(g ident.GroupID) {
	a := &e.arrivals
	if uint64(g) < a.below.Load() || g.IsCatalog() {
		a.count.Add(1)
	}
}

// CountArrivals makes Arrivals count the members of the groups below a GroupID, and of catalogs.
func (e *Eraser) CountArrivals(below ident.GroupID) { e.arrivals.below.Store(uint64(below)) }

// Arrivals grows when such a member starts: after Hosted lists it, and before it takes entries.
func (e *Eraser) Arrivals() uint64 { return e.arrivals.count.Load() }

// ExpectsSeeds reports whether members are about to arrive with seeds, see ExpectSeeds. Ask it before Arrivals, which has them once it is false.
func (e *Eraser) ExpectsSeeds() bool { return e.arrivals.expected.Load() > 0 }

// ExpectSeeds must be called before seeds are fetched, and end when they are planted. They may have what an erase has deleted elsewhere by now, so
// no erase is complete meanwhile.
func (e *Eraser) ExpectSeeds() (end func()) {
	a := &e.arrivals
	a.expected.Add(1)
	return func() { a.expected.Add(-1) }
}

// An erase mark records that a node has done its part of an erase, so that a restart does not undo that. It holds only
// as long as no old group gets a new member here. Its reader finds such members by comparing those that are hosted.
// One that came and went leaves no trace but old data in the files, so Destroy removes the mark first.

// eraseMarkKey is its key in the store. The value is the GroupID of CountArrivals in 8 bytes, and then the mark.
const eraseMarkKey = "erasing/1"

// SaveEraseMark stores a mark, unless Arrivals has grown beyond the given count.
func (e *Eraser) SaveEraseMark(mark string, arrivals uint64) error {
	e.arrivals.marking.Store(true)
	defer e.arrivals.marking.Store(false)
	if e.Arrivals() != arrivals {
		return nil
	}
	return e.host.Disk.Store.Put(eraseMarkKey, append(binary.BigEndian.AppendUint64(nil, e.arrivals.below.Load()), mark...))
}

// EraseMark returns the stored mark and the groups that it covers, or zero values. A mark says nothing about files
// that were put back from a copy or quarantined.
func (e *Eraser) EraseMark() (mark string, below ident.GroupID) {
	b, err := e.host.Disk.Store.Get(eraseMarkKey)
	if err != nil || len(b) < 8 || e.host.WentBack() || e.host.Disk.Rows.Suspect() {
		return "", 0
	}
	return string(b[8:]), ident.GroupID(binary.BigEndian.Uint64(b))
}

// RemoveEraseMark deletes the mark.
func (e *Eraser) RemoveEraseMark() error { return e.host.Disk.Store.Put(eraseMarkKey, nil) }

// UnmarkErased must precede the deletion of a member's record.
func (e *Eraser) UnmarkErased(g ident.GroupID) error {
	for e.arrivals.marking.Load() {
		if err := scheduler.Sleep(context.Background(), e.host.Disk.Exec, erasePoll); err != nil {
			return err
		}
	}
	b, err := e.host.Disk.Store.Get(eraseMarkKey)
	if errors.Is(err, store.ErrNotFound) || len(b) >= 8 && uint64(g) >= binary.BigEndian.Uint64(b) && !g.IsCatalog() {
		return nil
	}
	return e.RemoveEraseMark()
}
