package engine

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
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
// anything is unusual, the query loads the member after all. The encoded state is cached, so the next query needs
// neither the snapshot nor the tail.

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
	c := h.copyState(g.Group, g.Record)
	if c == nil || c.leaderHasWork() {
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

// copyState returns nil if the member must be loaded, which also reports any damage.
func (h *Calls) copyState(g ident.GroupID, u *residency.Unloaded) *stateCopy {
	r, err := h.directory.recordOf(g, u)
	if err != nil || r.Fenced != 0 || r.Differs != nil || h.types[r.Type] == nil || h.loader.checkAside(g) != nil {
		return nil
	}
	config, err := h.loader.decodeConfig(r.Config)
	version := residency.StateVersion{Group: g, Index: u.Index, Term: u.Common.LastTerm}
	small, cached := h.openForCopy(r.Key(), version, u.ConfigIndex)
	if err != nil || small == nil || small.Index > u.Index || small.ConfigIndex != u.ConfigIndex {
		return nil
	}
	c := &stateCopy{calls: h, record: r, term: u.Common.Term}
	c.config.Voters = u.AppendVoters(make([]consensus.Member, 0, 3))
	spec, a := &c.record.Spec, &c.applier
	c.disk.Init(&h.disk, spec, &c.record)
	a.Init(&h.appliers, c, spec, &c.disk, h.types[r.Type], nil)
	a.Begin(config, consensus.SnapshotMeta{Index: small.Index, Term: small.Term})
	if a.LoadCopy(small, u.Index) != nil || c.needsMember || !a.IsObject() {
		return nil
	}
	if !cached {
		c.cache(version)
	}
	return c
}

// openForCopy returns the cached state as a snapshot, or else the member's snapshot, or nil.
func (h *Calls) openForCopy(
	k store.Key, v residency.StateVersion, configIndex uint64,
) (_ *durable.SmallSnapshot, cached bool) {
	body := h.memory.States.Get(v)
	if body == nil {
		return h.disk.OpenSmall(k), false
	}
	header := store.Snapshot{Index: v.Index, Term: v.Term, ConfigIndex: configIndex, Size: int64(len(body))}
	return &durable.SmallSnapshot{Snapshot: header, Body: *bytes.NewBuffer(body)}, true
}

var stateBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// cache keeps the state for the next query.
func (c *stateCopy) cache(v residency.StateVersion) {
	memory, b := &c.calls.memory, stateBuffers.Get().(*bytes.Buffer)
	defer stateBuffers.Put(b)
	b.Reset()
	c.applier.TryRead(func(s *rsm.State) {
		if s.WriteObject(b) == nil {
			memory.States.Put(v, b.Bytes(), memory.RoomForStates)
		}
	})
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
