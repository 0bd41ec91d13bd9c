// Package erasure removes deleted data from the files of one node.
//
// These are a host's steps of an erase: SaveFrom and CompactTo for each member, and then EraseFiles. Package cluster/erase takes them, and repeats those that
// fail. They load no member whose snapshot has everything, unless it has rows on disk.
// Any goroutine may call them, except an event loop.
package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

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

// Host is what an Eraser needs from its node.
type Host struct {
	Disk   *durable.Disk
	Memory *residency.Memory

	// Unloaded returns what stays of a group's member, or nil if that is in memory or not here.
	Unloaded func(ident.GroupID) *residency.Unloaded
	// Load returns the member of a group, which it loads if necessary.
	Load func(context.Context, ident.GroupID) (Member, error)
	// Lists reports whether the node has started a member, loaded or not, and whether that has failed.
	Lists func(store.Key) (listed, failed bool)
	// MendSnapshot has a damaged snapshot written again.
	MendSnapshot func(store.Key)

	// Loops is the number of event loops. Submit passes the open batch of one to the log, and returns 1 if the log does not take it yet.
	Loops  int
	Submit func(ctx context.Context, loop int) (left int, err error)

	// WentBack reports whether a part of the data directory went back in time, so that the node may not know all its members.
	WentBack func() bool
	// RaiseCut tells the node the number of a backup.
	RaiseCut func(uint64)
	// KeepsForLongCut reports whether the node keeps an earlier state of a group, see package longcut.
	KeepsForLongCut func(ident.GroupID) bool
	// Forget drops the cached state, and the changed keys that the node remembers for backups. They include those of
	// deleted rows.
	Forget func(ident.GroupID)
}

// Member is what an Eraser needs from a member in memory.
type Member struct {
	Key     store.Key
	Applier *applier.Applier
	// Compact gives up the log up to a durable snapshot. It returns ErrBehind, or ErrLogNeeded if the log still begins before index.
	Compact func(ctx context.Context, snapshot consensus.SnapshotMeta, index uint64) error
}

// An Eraser takes the steps of an erase on one node.
type Eraser struct {
	host     Host
	arrivals arrivals
}

// New returns the Eraser of a node.
func New(h Host) *Eraser { return &Eraser{host: h} }

// onlySnapshot reports whether an unloaded member has no entries.
func (e *Eraser) onlySnapshot(g ident.GroupID, u *residency.Unloaded) bool {
	logged, _ := e.host.Disk.Log.Load(durable.LogKey(store.Key{Group: g, Member: u.Common.Member}))
	return u.Common.Unlogged || logged.Base >= u.Index
}

// SaveFrom makes sure that a member's snapshot has no state from before an index, and returns an index that it has reached. The error is
// protocol.ErrEnded for a group that keeps its last state until it is deleted. An archive may keep its copy for a backup: no entry can change it.
//
// With continuous backups, a busy group nearly always has such a copy. So firstCut keeps, between the calls for one
// member, the number of the first cut that it had at or after the index. The copy for any later cut is new enough.
func (e *Eraser) SaveFrom(
	ctx context.Context, g ident.GroupID, index uint64, archive bool, firstCut *uint64,
) (saved uint64, err error) {
	defer e.host.Forget(g)
	check := func(applied, sealed uint64, cut *backupcut.Cut) error {
		switch saved = applied; {
		case sealed == lifecycle.EndedSeal:
			return protocol.ErrEnded
		case applied < index:
			return ErrBehind
		case e.host.KeepsForLongCut(g):
			return ErrKeepsCopy
		case *firstCut != 0 && cut.Number() > *firstCut:
		case cut.Number()%2 == 1 && !archive:
			*firstCut = cut.Number()
			e.host.RaiseCut(cut.Number()) // all nodes may have forgotten the backup, and nobody would end it
			return ErrKeepsCopy
		}
		return nil
	}
	if u := e.host.Unloaded(g); u != nil && e.onlySnapshot(g, u) {
		cut, err := e.savedCut(store.Key{Group: g, Member: u.Common.Member})
		lost := e.host.Disk.Rows.CheckPresent(store.Key{Group: g, Member: u.Common.Member}) // their only copy may be quarantined
		if err = cmp.Or(err, lost, check(u.Index, u.Common.Sealed, cut)); err != nil {
			return 0, err
		}
		return saved, nil
	} else if u != nil && e.host.Memory.RefusesLoads(1) {
		return 0, errors.New("the node has no memory to load it")
	}
	m, err := e.host.Load(ctx, g)
	if err != nil {
		return 0, err
	}
	if err := m.Applier.Read(func(s *rsm.State) error {
		if !s.Ready() || !s.BetweenEntries() {
			return ErrBehind
		}
		return check(s.Index, s.Sealed, s.Cut)
	}); err != nil {
		return 0, err
	}
	if e.host.Disk.Log.Full() || e.host.Disk.Full() {
		return 0, fmt.Errorf("%w: free some space for its snapshot", store.ErrFull)
	}
	if m.Applier.Snapshots.SnapshotHasFailed() {
		return 0, errors.New("its last snapshot has failed: see the node's log")
	}
	ctx, cancel := m.Applier.UntilStuck(ctx)
	defer cancel()
	if ok, err := m.Applier.Snapshots.Save(ctx); !ok {
		return 0, cmp.Or(err, errors.New("its snapshot has failed: see the node's log"))
	}
	return saved, nil
}

// savedCut returns the cut in a member's snapshot.
func (e *Eraser) savedCut(k store.Key) (*backupcut.Cut, error) {
	_, body, err := e.host.Disk.OpenSnapshot(k, func() { e.host.MendSnapshot(k) })
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return backupcut.In(body)
}

// CompactTo gives up a member's log up to the result of SaveFrom. A leader refuses while a follower that answers needs these entries.
func (e *Eraser) CompactTo(ctx context.Context, g ident.GroupID, index uint64) error {
	if u := e.host.Unloaded(g); u != nil && e.onlySnapshot(g, u) {
		return nil
	}
	m, err := e.host.Load(ctx, g)
	if err != nil {
		return err
	}
	s, _, err := e.host.Disk.Store.SnapshotInfo(m.Key)
	if err != nil {
		return err
	}
	config, err := consensus.DecodeConfiguration(s.Config)
	if err != nil {
		return err
	}
	return m.Compact(ctx, consensus.SnapshotMeta{Index: s.Index, Term: s.Term, Config: config, ConfigIndex: s.ConfigIndex}, index)
}
