package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// These are a host's steps of an erase: SaveFrom and CompactTo for each member, and then EraseFiles. Package erase takes them, and repeats those that
// fail. They load no member whose snapshot has everything, unless it has rows on disk.

const (
	// erasePoll is how often EraseFiles looks at the log, and eraseTimeout how long it waits for something that does not go on.
	erasePoll    = 20 * time.Millisecond
	eraseTimeout = 2 * time.Minute
)

// Errors of SaveFrom and CompactTo.
var (
	ErrBehind    = errors.New("the member has not applied all that its group has committed")
	ErrKeepsCopy = errors.New("it keeps a copy of its state until a backup has ended")
	ErrLogNeeded = errors.New("a follower still needs its log")
)

// arrivals counts new members of old groups. Another node may fill them with what it has not erased yet.
type arrivals struct {
	below, count atomic.Uint64
	expected     atomic.Int32 // see ExpectSeeds
	marking      atomic.Bool  // SaveEraseMark runs
}

func (a *arrivals) note(g ident.GroupID) {
	if uint64(g) < a.below.Load() || g.IsCatalog() {
		a.count.Add(1)
	}
}

// CountArrivals makes Arrivals count the members of the groups below a GroupID, and of catalogs.
func (h *Maintenance) CountArrivals(below ident.GroupID) { h.arrivals.below.Store(uint64(below)) }

// Arrivals grows when such a member starts: after Hosted lists it, and before it takes entries.
func (h *Maintenance) Arrivals() uint64 { return h.arrivals.count.Load() }

// ExpectsSeeds reports whether members are about to arrive with seeds, see ExpectSeeds. Ask it before Arrivals, which has them once it is false.
func (h *Maintenance) ExpectsSeeds() bool { return h.arrivals.expected.Load() > 0 }

// LogEnd is LogEnds for one member, without what is durable. It returns the zero value for a member that LogEnds leaves out.
func (h *Directory) LogEnd(ctx context.Context, g ident.GroupID) (end LogEnd) {
	if m, u := h.find(g); u != nil && !u.Common.Changing {
		end = LogEnd{Last: u.Last(), Config: u.ConfigIndex, Member: u.Common.Member}
	} else if m != nil {
		end, _ = ask(ctx, m.loop, func() (LogEnd, error) {
			if !m.running() {
				return LogEnd{}, nil
			}
			return LogEnd{Last: m.core.LastIndex(), Config: m.core.ConfigIndex(), Member: m.spec.Member}, nil
		})
	}
	return end
}

// SeekLeader wakes a member, so that its leader sends what it lacks, or the group elects one. It loads none while memory is short.
func (h *Maintenance) SeekLeader(g ident.GroupID) {
	if h.member(g) == nil && h.memory.RefusesLoads(1) {
		return
	}
	h.loader.onLoop(g, func(error) {}, func(m *member) {
		if m.fenced == 0 {
			m.core.Wake()
			m.core.AskForLeader()
		}
	})
}

// onlySnapshot reports whether an unloaded member has no entries.
func (h *Maintenance) onlySnapshot(g ident.GroupID, u *residency.Unloaded) bool {
	logged, _ := h.wal.Load(durable.LogKey(store.Key{Group: g, Member: u.Common.Member}))
	return u.Common.Unlogged || logged.Base >= u.Index
}

// SaveFrom makes sure that a member's snapshot has no state from before an index, and returns an index that it has reached. The error is
// rsm.ErrEnded for a group that keeps its last state until it is deleted. An archive may keep its copy for a backup: no entry can change it.
func (h *Maintenance) SaveFrom(ctx context.Context, g ident.GroupID, index uint64, archive bool) (saved uint64, err error) {
	check := func(applied, sealed, cut uint64) error {
		switch saved = applied; {
		case sealed == rsm.EndedSeal:
			return rsm.ErrEnded
		case applied < index:
			return ErrBehind
		case cut%2 == 1 && !archive:
			h.clock.RaiseCut(cut) // all nodes may have forgotten the backup, and nobody would end it
			return ErrKeepsCopy
		}
		return nil
	}
	if _, u := h.find(g); u != nil && h.onlySnapshot(g, u) {
		cut, err := h.savedCut(store.Key{Group: g, Member: u.Common.Member})
		lost := h.disk.Rows.CheckPresent(store.Key{Group: g, Member: u.Common.Member}) // their only copy may be quarantined
		if err = cmp.Or(err, lost, check(u.Index, u.Common.Sealed, cut)); err != nil {
			return 0, err
		}
		return saved, nil
	} else if u != nil && h.memory.RefusesLoads(1) {
		return 0, errors.New("the node has no memory to load it")
	}
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return 0, err
	}
	if err := m.applier.Read(func(s *rsm.State) error {
		if !s.Ready() || !s.BetweenEntries() {
			return ErrBehind
		}
		return check(s.Index, s.Sealed, s.Cut.Number())
	}); err != nil {
		return 0, err
	}
	if h.wal.Full() || h.health.StoreFull() {
		return 0, fmt.Errorf("%w: free some space for its snapshot", store.ErrFull)
	}
	if m.applier.Snapshots.SnapshotHasFailed() {
		return 0, errors.New("its last snapshot has failed: see the node's log")
	}
	ctx, cancel := m.applier.UntilStuck(ctx)
	defer cancel()
	if ok, err := m.applier.Snapshots.Save(ctx); !ok {
		return 0, cmp.Or(err, errors.New("its snapshot has failed: see the node's log"))
	}
	return saved, nil
}

// savedCut returns the number of the cut in a member's snapshot.
func (h *Maintenance) savedCut(k store.Key) (uint64, error) {
	_, body, err := h.disk.OpenSnapshot(k, func() { h.loader.mendSnapshot(k) })
	if err != nil {
		return 0, err
	}
	defer body.Close()
	_, _, cut, err := rsm.AtCut(body, 0)
	if errors.Is(err, rsm.ErrCutOvertaken) { // every cut is newer than 0
		err = nil
	}
	return cut, err
}

// CompactTo gives up a member's log up to the result of SaveFrom. A leader refuses while a follower that answers needs these entries.
func (h *Maintenance) CompactTo(ctx context.Context, g ident.GroupID, index uint64) error {
	if _, u := h.find(g); u != nil && h.onlySnapshot(g, u) {
		return nil
	}
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return err
	}
	s, _, err := h.store.SnapshotInfo(m.spec.Key())
	if err != nil {
		return err
	}
	config, err := consensus.DecodeConfiguration(s.Config)
	if err != nil {
		return err
	}
	_, err = ask(ctx, m.loop, func() (none struct{}, _ error) {
		if !m.running() || m.core.Installing() || m.appliedAt < s.Index {
			return none, cmp.Or(m.failed, ErrBehind)
		}
		if base, _ := m.core.SnapshotIndex(); base < index && m.log.compactAt == nil { // the core refuses a snapshot that overtakes the news of its entries
			m.log.compactAt = &consensus.SnapshotMeta{Index: s.Index, Term: s.Term, Config: config, ConfigIndex: s.ConfigIndex}
		}
		if m.log.followed(m) {
			m.log.compact(m)
		}
		m.loop.touch(m)
		if base, _ := m.core.SnapshotIndex(); base < index {
			return none, ErrLogNeeded
		}
		m.core.EvictCompacted() // a member that starts after the erase would log them
		return none, nil
	})
	return err
}

// EraseFiles removes from the node's files what no member needs any more.
func (h *Maintenance) EraseFiles(ctx context.Context) error {
	if Trust(h.trust.Load()) == TrustNone {
		return errors.New("a part of the data folder went back in time, and the node has not found all its members yet")
	}
	return errors.Join(h.eraseRows(ctx), h.eraseLogAndStore(ctx))
}

func (h *Maintenance) eraseLogAndStore(ctx context.Context) error {
	if err := h.eraseLog(ctx); err != nil {
		return err
	}
	limited, cancel := scheduler.WithTimeout(ctx, h.exec, eraseTimeout)
	defer cancel()
	err := h.store.Erase(limited)
	if errors.Is(err, store.ErrFailed) {
		h.diskFailed(err)
	}
	if err != nil {
		return err
	}
	return h.checkRecords()
}

func (h *Maintenance) eraseLog(ctx context.Context) error {
	// The log of a destroyed member is deleted a moment after the member.
	destroyed := slices.DeleteFunc(h.wal.Members(), func(k wal.Member) bool { return h.mayHaveRecord(k) || k.Group == 0 })
	if err := h.awaitNone(ctx, "logs of deleted members", func() (int, error) {
		destroyed = slices.DeleteFunc(destroyed, func(k wal.Member) bool { _, has := h.wal.Load(k); return !has })
		return len(destroyed), nil
	}); err != nil {
		return err
	}
	for _, l := range h.loops {
		if err := h.awaitNone(ctx, "batches for the log", func() (int, error) { return ask(ctx, l, l.submitNow) }); err != nil {
			return err
		}
	}
	erasure, err := h.wal.Erase()
	if err != nil {
		return err
	}
	err = h.awaitNone(ctx, "old segments of the log", erasure.Step)
	if errors.Is(err, wal.ErrFailed) { // no other write may follow that would notice it
		h.diskFailed(err)
	}
	return err
}

// submitNow passes the open batch to the log, and returns 1 if the log does not take it yet.
func (l *eventLoop) submitNow() (left int, _ error) {
	if l.batch != nil {
		l.submit()
	}
	if l.batch != nil {
		left = 1
	}
	return left, nil
}

// awaitNone waits until count returns 0. It gives up if the number stays the same for eraseTimeout.
func (h *Maintenance) awaitNone(ctx context.Context, what string, count func() (int, error)) error {
	for before, since := 0, int64(0); ; {
		left, err := count()
		if left == 0 || err != nil {
			return err
		}
		if now := h.exec.Monotonic(); left != before {
			before, since = left, now
		} else if now-since > int64(eraseTimeout) {
			return fmt.Errorf("%d %s are left: see the node's log", left, what)
		}
		if err := scheduler.Sleep(ctx, h.exec, erasePoll); err != nil {
			return err
		}
	}
}

// checkRecords returns an error if the store has a member that was not started, so that nothing erases or deletes it.
func (h *Maintenance) checkRecords() error {
	for page, err := range h.store.MemberPages() {
		if err != nil {
			return err
		}
		for _, r := range page {
			if r.Err == nil {
				continue
			}
			if info, _ := h.directory.Info(r.Key.Group); info.Member != r.Key.Member {
				return fmt.Errorf("%w: drain the node, and give it an empty data folder", r.Err)
			}
		}
	}
	return nil
}

// eraseRows removes deleted and overwritten rows from the files of the row store, and their keys from snapshots.
func (h *Maintenance) eraseRows(ctx context.Context) (first error) {
	for _, k := range h.disk.Rows.Members() {
		if info, _ := h.directory.Info(k.Group); info.Member != k.Member || info.Failed != nil { // the erase is incomplete while it is there
			continue
		}
		m, err := h.loader.loaded(ctx, k.Group)
		if err == nil {
			limited, cancel := m.applier.UntilStuck(ctx)
			err = m.applier.Snapshots.StoreRows(limited)
			cancel()
		}
		if err != nil && first == nil { // the rows of the others are erased anyway
			first = fmt.Errorf("the rows of %s: %w", k, err)
		}
	}
	return errors.Join(first, h.disk.Rows.Erase(ctx))
}

// An erase mark records that a node has done its part of an erase, so that a restart does not undo that. It holds only
// as long as no old group gets a new member here. Its reader finds such members by comparing those that are hosted.
// One that came and went leaves no trace but old data in the files, so Destroy removes the mark first.

// eraseMarkKey is its key in the store. The value is the GroupID of CountArrivals in 8 bytes, and then the mark.
const eraseMarkKey = "erasing/1"

// SaveEraseMark stores a mark, unless Arrivals has grown beyond the given count.
func (h *Maintenance) SaveEraseMark(mark string, arrivals uint64) error {
	h.arrivals.marking.Store(true)
	defer h.arrivals.marking.Store(false)
	if h.Arrivals() != arrivals {
		return nil
	}
	return h.store.Put(eraseMarkKey, append(binary.BigEndian.AppendUint64(nil, h.arrivals.below.Load()), mark...))
}

// EraseMark returns the stored mark and the groups that it covers, or zero values. A mark says nothing about files
// that were put back from a copy or quarantined.
func (h *Maintenance) EraseMark() (mark string, below ident.GroupID) {
	b, err := h.store.Get(eraseMarkKey)
	if err != nil || len(b) < 8 || Trust(h.trust.Load()) == TrustNone || h.disk.Rows.Suspect() {
		return "", 0
	}
	return string(b[8:]), ident.GroupID(binary.BigEndian.Uint64(b))
}

// RemoveEraseMark deletes the mark.
func (h *Maintenance) RemoveEraseMark() error { return h.store.Put(eraseMarkKey, nil) }

// unmarkErased must precede the deletion of a member's record.
func (h *Maintenance) unmarkErased(g ident.GroupID) error {
	for h.arrivals.marking.Load() {
		if err := scheduler.Sleep(context.Background(), h.exec, erasePoll); err != nil {
			return err
		}
	}
	b, err := h.store.Get(eraseMarkKey)
	if errors.Is(err, store.ErrNotFound) || len(b) >= 8 && uint64(g) >= binary.BigEndian.Uint64(b) && !g.IsCatalog() {
		return nil
	}
	return h.RemoveEraseMark()
}
