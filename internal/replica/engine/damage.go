package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// ErrSetBack is why a member was stopped that may have forgotten a vote or an entry.
var ErrSetBack = errors.New("its data went back in time, so it may have forgotten what it acknowledged")

// setBackMark is in durable.Record.Differs for such a member. Every release refuses to run a member that has that field.
var setBackMark = "its data went back in time"

// IsDamage reports whether the reason for which a member failed is its data. Such a member never serves again, and a new one can take its
// place. After other failures, such as a machine that panics, the new member would fail too.
func IsDamage(reason error) bool {
	return slices.ContainsFunc(damages, func(damage error) bool { return errors.Is(reason, damage) })
}

var damages = []error{store.ErrCorrupt, wal.ErrCorrupt, protocol.ErrDiffers, ErrSetBack, consensus.ErrInvalidStart, rowstore.ErrNoRoomForBoth}

// markedError returns the failure that durable.Record.Differs stands for.
func markedError(why string) error {
	if why == setBackMark {
		return ErrSetBack
	}
	return fmt.Errorf("%w: %s", protocol.ErrDiffers, why)
}

// failForGood stops a member, also for later starts of the node. It runs on the event loop.
func (m *member) failForGood(why string) {
	m.disk.SetDiffers(why)
	m.fail(markedError(why))
	m.host.snapshotWorkers.Push(func() {
		if err := m.saveRecord(); err != nil && !errors.Is(err, durable.ErrDestroyed) {
			m.host.log.Error("it was not saved that a member is damaged: it will start again with the node", "group", m.spec.Name, "error", err)
		}
	})
}

// Trust says what a member that has no record here may have done before.
type Trust int32

const (
	// TrustNew says that it never ran.
	TrustNew Trust = iota
	// TrustNoLead says that it promised nothing. But a first leader sends entries before its own log has them, so nothing on the disk
	// may show that it led. Start does not let it lead the first term.
	TrustNoLead
	// TrustNone says that node.db may have lost its record. Start marks it as set back, unless it is a member of the catalog. See also trustIn.
	TrustNone
)

// Trust returns what SetTrust has set, at first TrustNew.
func (h *Lifecycle) Trust() Trust { return Trust(h.trust.Load()) }

// SetTrust tells Start how to treat members from now on.
func (h *Lifecycle) SetTrust(t Trust) { h.trust.Store(int32(t)) }

// A Witness remembers outside of the store which groups the node has had, see rollback.Guard. It is not told of catalogs.
type Witness interface {
	Has(ident.GroupID)
	NeverHad(ident.GroupID) bool
}

// SetWitness must be called before Resume.
func (h *Lifecycle) SetWitness(w Witness) { h.witness = w }

// tellWitness must precede the first record of a group.
func (h *Lifecycle) tellWitness(g ident.GroupID) {
	if h.witness != nil && !g.IsCatalog() {
		h.witness.Has(g)
	}
}

// trustIn returns what a member without a record may have done. A group that begins with fewer than three voters cannot rebuild one of them,
// so it gets the word of the witness.
func (h *Lifecycle) trustIn(spec *Spec) Trust {
	trust := h.Trust()
	if trust == TrustNone && len(spec.InitialVoters) < 3 && h.witness != nil && h.witness.NeverHad(spec.Group) {
		return TrustNoLead
	}
	return trust
}

// MarkSetBack marks members as set back, durably, and returns how many. Unless all is true, it spares those that have a log. Call it
// before Resume.
func (h *Lifecycle) MarkSetBack(x *scheduler.Scope, all bool) (int, error) {
	return h.disk.RewriteRecords(x, func(r *durable.Record) bool {
		if _, logged := h.wal.Load(durable.LogKey(r.Key())); r.Differs != nil || logged && !all {
			return false
		}
		r.Differs = &setBackMark
		return true
	})
}

// AcceptSetBack removes those marks, and returns how many. The members go on with what they have. Call it before Resume.
func (h *Lifecycle) AcceptSetBack(x *scheduler.Scope) (int, error) {
	return h.disk.RewriteRecords(x, func(r *durable.Record) bool {
		marked := r.Differs != nil && *r.Differs == setBackMark
		r.Differs = nil
		return marked
	})
}

// Scrub reads the record, the snapshot and the log of a member, without loading it. It calls read with the size of each piece, and ends
// with its error. If the error is damage (see IsDamage), a member in memory writes its data again. Another one is loaded, so that it fails and
// is rebuilt. A member that has failed or is gone is skipped.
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
	if !IsDamage(err) {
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
