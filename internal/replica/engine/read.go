package engine

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// Grant calls done, once, when this node's member, which must lead, may answer a linearizable query. Under a lease, it usually does so
// before it returns.
func (h *Calls) Grant(g ident.GroupID, done func(ReadGrant, error)) { h.grant(g, reads.Query, done) }

// GrantFor is Grant for a query that is known, and a record may give it: see ErrNeedsMember.
// If the fleet asks it for its own upkeep, it does not postpone the end of an unused group.
func (h *Calls) GrantFor(g ident.GroupID, query typedef.Query, done func(ReadGrant, error)) {
	if query.Kind == typedef.PlainQuery && h.grantAsRecord(g, done) {
		return
	}
	kind := reads.Query
	switch query.Purpose {
	case typedef.ForUpkeep, typedef.ForVisit:
		kind = reads.ForScan
	case typedef.ForWriter:
		kind = reads.ForWriter
	}
	h.grant(g, kind, done)
}

// GrantToFollower is Grant for a query that a follower answers. All followers get a heartbeat with the commit index, unless the leader
// has a lease and has just sent them that index. In the catalog, only those get one that have not been told.
func (h *Calls) GrantToFollower(g ident.GroupID, done func(ReadGrant, error)) {
	h.grant(g, reads.ForPeer, done)
}

// Confirm is Grant for callers that answer no query, and only need to know that the member leads and what is committed. It waits for no transaction.
func (h *Calls) Confirm(g ident.GroupID, done func(ReadGrant, error)) {
	h.grant(g, reads.Confirm, done)
}

// Probe is Confirm for callers that only need to know that the member leads. It does not wait until anything is applied, so a slow query or command
// does not delay it, and its grant allows no query. It fails while a command is stuck.
func (h *Calls) Probe(g ident.GroupID, done func(ReadGrant, error)) { h.grant(g, reads.Probe, done) }

func (h *Calls) grant(g ident.GroupID, kind reads.Kind, done func(ReadGrant, error)) {
	m, err := h.leading(g)
	if err == nil {
		if grant, ok := m.grantAtOnce(kind); ok {
			done(grant, nil)
			return
		}
		err = m.loop.read(readRequest{member: m, done: done, kind: kind})
	}
	if err != nil {
		began := h.exec.Monotonic()
		h.loader.afterLoad(g, logentry.ItemOverhead, err, func() {
			h.grant(g, kind,
				reads.AfterWaiting(h.exec.Monotonic()-began, done))
		}, func(err error) { done(ReadGrant{}, err) })
	}
}

// Committed returns an index that includes all that the group has committed before the call, see Confirm.
func (h *Calls) Committed(ctx context.Context, g ident.GroupID) (uint64, error) {
	grant, err := h.awaitGrant(ctx, g, reads.Confirm)
	return grant.Index, err
}

func (h *Calls) awaitGrant(ctx context.Context, g ident.GroupID, kind reads.Kind) (ReadGrant, error) {
	return workers.Await(ctx, h.exec, func(done func(ReadGrant, error)) { h.grant(g, kind, done) })
}

// Expired reports whether the lease of a grant has ended, or its member was replaced. If neither, Holds is true and need not be asked.
func (h *Calls) Expired(g ReadGrant) bool {
	return h.leaseOver(&g) || g.Member != nil && h.member(grantor(g).spec.Group) != grantor(g)
}

func (h *Calls) leaseOver(g *ReadGrant) bool {
	return g.LeaseUntil != 0 && h.exec.Monotonic() >= g.LeaseUntil
}

// Holds reports whether an answer that was computed under a grant may be given. Otherwise ask for another grant. A query may take longer
// than any lease, so it is enough that the member still leads in the same term: then no other one has committed anything meanwhile.
func (h *Calls) Holds(ctx context.Context, g ReadGrant) bool {
	if !h.Expired(g) {
		return true
	}
	now, err := h.awaitGrant(ctx, grantor(g).spec.Group, reads.Probe)
	return err == nil && now.Member == g.Member && now.Term == g.Term && !h.Expired(now)
}

// QueryGranted computes the answer of a query that has a ReadGrant. If expired is true, the answer may be given only if the grant Holds.
// The error may be ErrNeedsMember.
//
// It asks the very member that gave the grant, which saves two lookups in a table that all queries share.
func (h *Calls) QueryGranted(
	ctx context.Context, g *ReadGrant, q typedef.Query,
) (result []byte, expired bool, err error) {
	if g.Record != nil {
		result, err = h.queryRecord(ctx, g, q)
		return result, false, err
	}
	if result, err = queryOf(ctx, grantor(*g), q); errors.Is(err, applier.ErrUnloaded) {
		return nil, false, ErrLeaseOver
	}
	return result, h.leaseOver(g), handOverFor(err)
}

// ReadIndex returns an index such that any member that has applied it can answer a linearizable query. This node's member
// must lead.
func (h *Calls) ReadIndex(ctx context.Context, g ident.GroupID) (uint64, error) {
	grant, err := h.awaitGrant(ctx, g, reads.Query)
	return grant.Index, err
}

// QueryLocal answers from what this node's member has applied. If a command is being applied, it waits for its end, or
// until ctx ends.
func (h *Calls) QueryLocal(ctx context.Context, g ident.GroupID, q typedef.Query) ([]byte, error) {
	return withLoaded(ctx, h.loader, g, func(m *member) ([]byte, error) { return queryOf(ctx, m, q) })
}

func queryOf(ctx context.Context, m *member, q typedef.Query) ([]byte, error) {
	if !m.stay.used.Load() {
		m.stay.used.Store(true)
	}
	if err := m.awaitMachine(ctx); err != nil {
		return nil, err
	}
	return m.applier.Queries.Query(ctx, q)
}

// withLoaded calls f with this node's member of a group, and again if that was unloaded meanwhile.
func withLoaded(ctx context.Context, h *loader, g ident.GroupID, f func(*member) ([]byte, error)) ([]byte, error) {
	for {
		m, err := h.loaded(ctx, g)
		if err != nil {
			return nil, err
		}
		if result, err := f(m); !errors.Is(err, applier.ErrUnloaded) {
			return result, err
		}
	}
}

// awaitMachine waits for a member that has just started. Its event loop begins it, and then its first task gives it the machine.
func (m *member) awaitMachine(ctx context.Context) error {
	if m.applier.Kind() != nil {
		return nil
	}
	if _, err := ask(ctx, m.loop, func() (none struct{}, _ error) { return none, nil }); err != nil {
		return err
	}
	return m.applier.AwaitApplied(ctx, 0)
}

// QueryAt answers from this node's member once it has applied index.
func (h *Calls) QueryAt(ctx context.Context, g ident.GroupID, index uint64, q typedef.Query) ([]byte, error) {
	return withLoaded(ctx, h.loader, g, func(m *member) ([]byte, error) {
		m.stay.used.Store(true)
		began := scheduler.Elapsed(h.exec)
		if !m.applier.HasApplied(index) { // to wait takes the machine's lock, behind slow queries and ahead of all new ones
			if err := m.applier.AwaitApplied(ctx, index); err != nil {
				return nil, err
			}
		}
		ctx := h.Waited(ctx, timing.Queue, began)
		return m.applier.Queries.Query(ctx, q) // not QueryLocal: m may have been replaced by another member that is behind
	})
}

// HasApplied reports whether this node's member is in memory and has applied index.
func (h *Calls) HasApplied(g ident.GroupID, index uint64) bool {
	m := h.member(g)
	return m != nil && m.applier.HasApplied(index)
}

// AwaitApplied returns once this node's member has applied index.
func (h *Calls) AwaitApplied(ctx context.Context, g ident.GroupID, index uint64) error {
	_, err := withLoaded(ctx, h.loader, g, func(m *member) ([]byte, error) { return nil, m.applier.AwaitApplied(ctx, index) })
	return err
}

const (
	defaultTick = 50 * time.Millisecond
	// leaseMarginTicks is how much shorter a lease is than ElectionTimeout less LeaseDrift. Followers count in ticks how long they elect no
	// other leader. The first tick may come right after the heartbeat, and two ticks may have been late when the heartbeat came.
	leaseMarginTicks = 3
	// LeaseMargin is that margin with the default tick.
	LeaseMargin = leaseMarginTicks * defaultTick
)

// QueryNew answers a query from the state of a new machine, for a group that does not exist.
func (h *Calls) QueryNew(name, typeName string, query func(name string, now time.Time, q []byte) ([]byte, error), q []byte) (result []byte, err error) {
	defer h.timeNew(name, typeName, q, scheduler.Elapsed(h.exec))
	h.calls.Run(0, name, applier.OnStuck(nil), func(slot *watchdog.Slot) {
		slot.Set(watchdog.Query, []byte(typedef.Operation(q)), 0)
		result, err = h.appliers.AnswerQuery(name, feature.Newest, func(q []byte) ([]byte, error) { return query(name, h.clock.Now().UTC(), q) }, q)
	})
	return result, err
}

// HasType reports whether this node has a type.
func (h *Calls) HasType(name string) bool { return h.types[name] != nil }

// CheckAsOf returns an error if this node has a type, and that type refuses queries of the past.
func (h *Calls) CheckAsOf(typeName string) error {
	if t, known := h.types[typeName]; known {
		return typedef.CheckAsOf(typedef.Of(t))
	}
	return nil
}

// QueryUnused answers a query from the state of a new machine of a type. known is false if this node does not have the type.
func (h *Calls) QueryUnused(name, typeName string, q []byte) (result []byte, known bool, err error) {
	t, known := h.types[typeName]
	if !known {
		return nil, false, nil
	}
	result, err = h.QueryNew(name, typeName, func(name string, now time.Time, q []byte) ([]byte, error) {
		return program.QueryNew(t, name, now, q)
	}, q)
	return result, true, err
}
