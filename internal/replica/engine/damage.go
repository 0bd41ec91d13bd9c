package engine

import (
	"errors"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// failForGood stops a member, also for later starts of the node. It runs on the event loop.
func (m *member) failForGood(why string) {
	m.disk.SetDiffers(why)
	m.fail(damage.MarkedError(why))
	m.host.snapshotWorkers.Push(func() {
		if err := m.saveRecord(); err != nil && !errors.Is(err, durable.ErrDestroyed) {
			m.host.log.Error("it was not saved that a member is damaged: it will start again with the node", "group", m.spec.Name, "error", err)
		}
	})
}

// Scrub reads the record, the snapshot and the log of a member, without loading it. It calls read with the size of each piece, and ends
// with its error. If the error is damage (see damage.Is), a member in memory writes its data again. Another one is
// loaded, so that it fails and is rebuilt. A member that has failed or is gone is skipped.
func (h *Maintenance) Scrub(g ident.GroupID, read func(bytes int) error) error {
	info, ok := h.directory.Info(g)
	if !ok || info.Failed != nil {
		return nil
	}
	k := store.Key{Group: g, Member: info.Member}
	err := h.disk.ReadAll(k, read)
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, wal.ErrCompacted) || errors.Is(err, wal.ErrUnavailable) {
		return nil // it has changed meanwhile
	}
	if !damage.Is(err) {
		return err
	}
	h.loader.mendSnapshot(k) // with a new snapshot, it needs none of its log either
	if m := h.member(g); m != nil {
		err = errors.Join(err, m.saveRecord())
	}
	return err
}

// ScrubLog reads the whole log, also what no member needs any more, and has its damaged segments freed. read is as for Scrub.
func (h *Maintenance) ScrubLog(read func(bytes int) error) error { return h.wal.Verify(read) }
