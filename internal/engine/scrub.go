package engine

import (
	"errors"
	"io"

	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/store"
	"github.com/raftfleet/raftfleet/internal/wal"
)

// scrubBytes is how much Scrub reads at a time.
const scrubBytes = 256 << 10

// Scrub reads the record, the snapshot and the log of a member, without loading it. It calls read with the size of each piece, and ends
// with its error. If the error is damage (see IsDamage), a member in memory writes its data again. Another one is loaded, so that it fails and
// is rebuilt. A member that has failed or is gone is skipped.
func (h *Host) Scrub(g ident.GroupID, read func(bytes int) error) error {
	info, ok := h.Info(g)
	if !ok || info.Failed != nil {
		return nil
	}
	k := store.Key{Group: g, Member: info.Member}
	err := h.readAll(k, read)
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

func (h *Host) readAll(k store.Key, read func(bytes int) error) error {
	record, err := h.store.Member(k)
	if err == nil {
		err = read(len(record))
	}
	if err != nil {
		return err
	}
	if _, body, err := h.store.OpenSnapshot(k); err == nil {
		defer body.Close()
		for err == nil {
			var n int64
			if n, err = io.CopyN(io.Discard, body, scrubBytes); err == nil || err == io.EOF {
				if stop := read(int(n)); stop != nil {
					return stop
				}
			}
		}
		if err != io.EOF {
			return err
		}
	} else if !errors.Is(err, store.ErrNotFound) {
		return err
	}
	m := wal.Member{Group: uint64(k.Group), ID: uint64(k.Member)}
	logged, _ := h.wal.Load(m)
	for next := logged.Base + 1; next <= logged.Last; {
		entries, err := h.wal.Entries(m, next, logged.Last+1, scrubBytes)
		if err != nil || len(entries) == 0 {
			return err
		}
		bytes := 0
		for _, e := range entries {
			bytes += len(e.Data)
		}
		if err := read(bytes); err != nil {
			return err
		}
		next += uint64(len(entries))
	}
	return nil
}
