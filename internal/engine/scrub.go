package engine

import (
	"errors"

	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/store"
	"github.com/raftfleet/raftfleet/internal/wal"
)

// Scrub reads the record, the snapshot and the log of a member, without loading it. It calls read with the size of each piece, and ends
// with its error. If the error is damage (see IsDamage), a member in memory writes its data again. Another one is loaded, so that it fails and
// is rebuilt. A member that has failed or is gone is skipped.
func (h *Host) Scrub(g ident.GroupID, read func(bytes int) error) error {
	info, ok := h.Info(g)
	if !ok || info.Failed != nil {
		return nil
	}
	k := store.Key{Group: g, Member: info.Member}
	err := h.disk.ReadAll(k, read)
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, wal.ErrCompacted) || errors.Is(err, wal.ErrUnavailable) {
		return nil // it has changed meanwhile
	}
	if !IsDamage(err) {
		return err
	}
	h.mendSnapshot(k) // with a new snapshot, it needs none of its log either
	if m := h.member(g); m != nil {
		err = errors.Join(err, m.saveRecord())
	}
	return err
}

// ScrubLog reads the whole log, also what no member needs any more, and has its damaged segments freed. read is as for Scrub.
func (h *Host) ScrubLog(read func(bytes int) error) error { return h.wal.Verify(read) }
