package engine

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// While a node churns, most leaders would be unloaded again right after a query. Such a leader stays a record instead.
// A poll confirms that it leads, and the caller's goroutine answers from a copy of the state, which it then drops. If
// anything is unusual, the query loads the member after all.
//
// Reading the snapshot and the tail is the largest part of such a query. So the node caches the bare states of these
// leaders, which is all that a query without a Meta can see.

// maxCopiedState is the largest snapshot that is copied for a query. With a larger one, a load costs little more, and a
// member remembers its checks of the tables.
const maxCopiedState = residency.MaxCachedState

// grantAsRecord is grant for a leader that stays a record. It returns false, and does nothing, for any other member.
func (h *Calls) grantAsRecord(g ident.GroupID, done func(ReadGrant, error)) bool {
	health := h.loader.health
	if !h.memory.Churns() || health.stalled.Load() || h.closed.Load() || h.failed.Load() || h.config.Retired.Has(g) {
		return false
	}
	u := h.members.BeginPoll(g, &h.memory, func(u *residency.Unloaded) bool {
		c := u.Common // a query is a use that postpones RemoveAfter, and it gets a lease for the next ones
		hasRows := h.disk.Rows.Has(store.Key{Group: g, Member: c.Member})
		return u.Size <= maxCopiedState && c.RemoveAfter == 0 && !c.Leases && h.hooks[c.Type] == nil && !hasRows
	})
	if u == nil {
		return false
	}
	began := h.exec.Monotonic()
	h.loader.records.Polls.Begin(g, u, func(confirmed bool) {
		now := h.exec.Monotonic()
		if !confirmed {
			h.grant(g, reads.Query, reads.AfterWaiting(now-began, done))
			return
		}
		waits := reads.Waits{At: now, Quorum: time.Duration(now - began)}
		done(ReadGrant{Index: u.Index, Term: u.Common.Term, Record: u, Group: g, Waits: waits}, nil)
	})
	return true
}

// queryRecord answers a query that a record has granted, or returns ErrNeedsMember.
func (h *Calls) queryRecord(ctx context.Context, g *ReadGrant, q typedef.Query) ([]byte, error) {
	began := scheduler.Elapsed(h.exec)
	c := h.copyState(g.Group, g.Record, q)
	if c == nil {
		return nil, ErrNeedsMember
	}
	result, err := c.applier.Queries.Query(h.Waited(ctx, timing.Queue, began), q)
	if c.needsMember || c.keysNeedChecks() {
		return nil, ErrNeedsMember
	}
	h.loader.recordQueries.Add(1)
	return result, err
}

// A stateCopy has the state of a record for one query. Nobody else knows it, so it ignores the events of its applier.
type stateCopy struct {
	calls       *Calls
	record      durable.Record
	term        uint64
	config      consensus.Configuration // only the voters
	needsMember bool
	disk        durable.Member
	applier     applier.Applier
}

// copyState returns as much of the state as a query needs. It returns nil if the member must be loaded, which also
// reports any damage.
func (h *Calls) copyState(g ident.GroupID, u *residency.Unloaded, q typedef.Query) *stateCopy {
	r, err := h.directory.recordOf(g, u)
	if err != nil || r.Fenced != 0 || r.Differs != nil || h.types[r.Type] == nil || h.loader.checkAside(g) != nil {
		return nil
	}
	config, err := h.loader.decodeConfig(r.Config)
	if err != nil {
		return nil
	}
	c := &stateCopy{calls: h, record: r, term: u.Common.Term}
	c.config.Voters = u.AppendVoters(make([]consensus.Member, 0, 3))
	spec, a := &c.record.Spec, &c.applier
	c.disk.Init(&h.disk, spec, &c.record)
	a.Init(&h.appliers, c, spec, &c.disk, h.types[r.Type], nil)

	d := typedef.Of(h.types[r.Type])
	isPlain := d != nil && q.Kind == typedef.PlainQuery
	needsOnlyState := isPlain && d.StateQueries()[string(typedef.OperationBytes(q.Encoded))]
	if needsOnlyState && c.loadCached(config, u) {
		return c
	}
	if !c.loadStored(config, u) || c.leaderHasWork() {
		return nil
	}
	if needsOnlyState {
		h.cacheState(a, c.builds())
	}
	return c
}

func (c *stateCopy) loadCached(config group.Config, u *residency.Unloaded) bool {
	version := residency.StateVersion{Group: c.record.Group, Member: c.record.Member, Index: u.Index}
	bare := c.calls.memory.States.Get(version)
	if bare == nil {
		return false
	}
	c.applier.Begin(config, consensus.SnapshotMeta{Index: u.Index, Term: u.Common.LastTerm})
	return c.applier.LoadBare(bare) == nil
}

func (c *stateCopy) loadStored(config group.Config, u *residency.Unloaded) bool {
	a, small := &c.applier, c.calls.disk.OpenSmall(c.record.Key())
	if small == nil || small.Index > u.Index || small.ConfigIndex != u.ConfigIndex {
		return false
	}
	a.Begin(config, consensus.SnapshotMeta{Index: small.Index, Term: small.Term})
	return a.LoadCopy(small, u.Index) == nil && !c.needsMember && a.IsObject()
}

// cacheState keeps the bare state that an applier has now, for the queries to the member's record. They skip the checks
// that need a whole state, so it is kept only if these pass, and will pass until the builds change again.
func (h *shared) cacheState(a *applier.Applier, g builds.Group) {
	if a.AwaitsRestore() || a.DeclaresTables() && g.Nodes.Mixed() != nil {
		return
	}
	a.TryRead(func(s *rsm.State) {
		if s.Object.RowsOnDisk() != nil || s.TablesBehind(copyMembers{g}) {
			return
		}
		bare := s.AppendBare(make([]byte, 0, 512), residency.MaxCachedState)
		version := residency.StateVersion{Group: g.Spec.Group, Member: g.Spec.Member, Index: s.Index}
		h.memory.States.Put(version, bare, h.memory.RoomForStates)
	})
}

// mayAnswerAsRecord reports whether the member is an object whose record could answer queries, if it leads.
func (m *member) mayAnswerAsRecord() bool {
	a := &m.applier
	small := a.IsObject() && a.Snapshots.SnapshotSize() <= maxCopiedState
	return small && a.RemoveAfter() == 0 && !m.core.UsesLeases()
}

func (c *stateCopy) builds() builds.Group {
	return builds.Group{Nodes: &c.calls.versions.Nodes, Spec: &c.record.Spec, Config: &c.config}
}

// leaderHasWork reports whether a loaded leader would make the query wait, or would update the object for this build.
func (c *stateCopy) leaderHasWork() bool {
	a := &c.applier
	leader := Info{Group: c.record.Group, OnlyVoter: len(c.config.Voters) == 1}
	if l := a.Ledger(); l.ReadsWait || l.Dormant || c.calls.clock.isTooUnsure(&leader, a) {
		return true
	}
	due, behind := a.NextTimer(), false
	a.TryRead(func(s *rsm.State) { behind = s.TablesBehind(copyMembers{c.builds()}) })
	return behind || due != 0 && due <= a.Time()
}

// keysNeedChecks reports whether the query has begun a check of the key functions that only a member can finish or
// report.
func (c *stateCopy) keysNeedChecks() (needed bool) {
	c.applier.TryRead(func(s *rsm.State) {
		unfinished, found := s.Object.KeyStatus()
		needed = unfinished || found != nil
	})
	return needed
}

// copyMembers are the tables.Members of a stateCopy, which writes nothing.
type copyMembers struct{ builds.Group }

func (copyMembers) ShortOfMemory(int64) bool { return false }
func (copyMembers) ShortOfSpace() bool       { return false }

func (c *stateCopy) Applied(uint64)                  {}
func (c *stateCopy) Failed(error)                    { c.needsMember = true }
func (c *stateCopy) SettingsChanged()                {}
func (c *stateCopy) LifeChanged()                    {}
func (c *stateCopy) PolicyChanged()                  {}
func (c *stateCopy) Summed(_, _ uint64)              {}
func (c *stateCopy) Saved(consensus.SnapshotMeta)    {}
func (c *stateCopy) Encoded(error)                   {}
func (c *stateCopy) Failure() error                  { return nil }
func (c *stateCopy) Used(*rsm.State)                 {}
func (c *stateCopy) Resting(uint64) durable.IdleMark { return durable.IdleMark{} }

// ExplainQuery leaves an error to the member if that may hand over to another build.
func (c *stateCopy) ExplainQuery(s *rsm.State, q []byte, err, cause error) error {
	advisor := handover.Advisor{
		Group: c.builds(), Term: c.term, Past: new(handover.Handover), Host: c.calls.loader.health, Exec: c.calls.exec,
	}
	c.needsMember = offerForQuery(advisor, s, q, cause) != nil
	return err
}
