package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// ReadGrant allows one linearizable query to be answered from the local state. Ask Calls.Holds after the answer is
// computed.
type ReadGrant struct {
	// Any member that has applied Index may also answer the query, at any later time.
	Index uint64
	// LeaseUntil is the monotonic time at which a grant under a lease ends, 0 if a quorum was asked.
	LeaseUntil int64
	member     *member
	term       uint64
	waits      grantWaits
}

// readKind says what a read waits for, once a majority has confirmed the leader.
type readKind uint8

const (
	readQuery     readKind = iota // until the index is applied, and a transaction that holds the object is decided
	readForPeer                   // as readQuery, but a follower answers
	readForWatch                  // as readQuery, but always granted on the event loop
	readForScan                   // as readQuery, but it is no use of the group, and always asks a majority
	readConfirm                   // until the index is applied
	readProbe                     // for nothing
	readForTrial                  // only until a transaction that holds the object is decided. It asks no majority, so its grant allows no query
	readForWriter                 // as readForScan, but only until the index is applied. See globalindex.Probe.Passes
)

// awaitsDecision reports whether a round of this kind waits for a transaction that holds the object. Reads for peers and watches join the rounds of queries.
func (k readKind) awaitsDecision() bool {
	return k == readQuery || k == readForScan || k == readForTrial
}

// startsOwnRound reports whether a read must not share the round of the queries. That round may come to wait for a lock
// even if the object is free when it begins.
func (k readKind) startsOwnRound() bool {
	return k != readQuery && k != readForPeer && k != readForWatch
}

// Grant calls done, once, when this node's member, which must lead, may answer a linearizable query. Under a lease, it usually does so
// before it returns.
func (h *Calls) Grant(g ident.GroupID, done func(ReadGrant, error)) { h.grant(g, readQuery, done) }

// GrantFor is Grant for a query that is known. If the fleet asks it for its own upkeep, it does not postpone the end of an unused group.
func (h *Calls) GrantFor(g ident.GroupID, query typedef.Query, done func(ReadGrant, error)) {
	kind := readQuery
	switch query.Purpose {
	case typedef.ForUpkeep:
		kind = readForScan
	case typedef.ForWriter:
		kind = readForWriter
	}
	h.grant(g, kind, done)
}

// GrantToFollower is Grant for a query that a follower answers. All followers get a heartbeat with the commit index, unless the leader
// has a lease and has just sent them that index.
func (h *Calls) GrantToFollower(g ident.GroupID, done func(ReadGrant, error)) {
	h.grant(g, readForPeer, done)
}

// Confirm is Grant for callers that answer no query, and only need to know that the member leads and what is committed. It waits for no transaction.
func (h *Calls) Confirm(g ident.GroupID, done func(ReadGrant, error)) { h.grant(g, readConfirm, done) }

// Probe is Confirm for callers that only need to know that the member leads. It does not wait until anything is applied, so a slow query or command
// does not delay it, and its grant allows no query. It fails while a command is stuck.
func (h *Calls) Probe(g ident.GroupID, done func(ReadGrant, error)) { h.grant(g, readProbe, done) }

func (h *Calls) grant(g ident.GroupID, kind readKind, done func(ReadGrant, error)) {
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
		h.loader.afterLoad(g, logentry.ItemOverhead, err, func() { h.grant(g, kind, afterWaiting(h.exec.Monotonic()-began, done)) }, func(err error) { done(ReadGrant{}, err) })
	}
}

// Committed returns an index that includes all that the group has committed before the call, see Confirm.
func (h *Calls) Committed(ctx context.Context, g ident.GroupID) (uint64, error) {
	grant, err := h.awaitGrant(ctx, g, readConfirm)
	return grant.Index, err
}

func (h *Calls) awaitGrant(ctx context.Context, g ident.GroupID, kind readKind) (ReadGrant, error) {
	return workers.Await(ctx, h.exec, func(done func(ReadGrant, error)) { h.grant(g, kind, done) })
}

// Expired reports whether the lease of a grant has ended, or its member was replaced. If neither, Holds is true and need not be asked.
func (h *Calls) Expired(g ReadGrant) bool {
	return h.leaseOver(&g) || g.member != nil && h.member(g.member.spec.Group) != g.member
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
	now, err := h.awaitGrant(ctx, g.member.spec.Group, readProbe)
	return err == nil && now.member == g.member && now.term == g.term && !h.Expired(now)
}

// QueryGranted computes the answer of a query that has a ReadGrant. If expired is true, the answer may be given only if the grant Holds.
//
// It asks the very member that gave the grant, which saves two lookups in a table that all queries share.
func (h *Calls) QueryGranted(
	ctx context.Context, g *ReadGrant, q typedef.Query,
) (result []byte, expired bool, err error) {
	if result, err = queryOf(ctx, g.member, q); errors.Is(err, applier.ErrUnloaded) {
		return nil, false, ErrLeaseOver
	}
	return result, h.leaseOver(g), handOverFor(err)
}

// ReadIndex returns an index such that any member that has applied it can answer a linearizable query. This node's member
// must lead.
func (h *Calls) ReadIndex(ctx context.Context, g ident.GroupID) (uint64, error) {
	grant, err := h.awaitGrant(ctx, g, readQuery)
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

// AwaitApplied returns once this node's member has applied index.
func (h *Calls) AwaitApplied(ctx context.Context, g ident.GroupID, index uint64) error {
	_, err := withLoaded(ctx, h.loader, g, func(m *member) ([]byte, error) { return nil, m.applier.AwaitApplied(ctx, index) })
	return err
}

// reads are the linearizable queries that wait at a member.
type reads struct {
	arrived []func(ReadGrant, error) // to be asked in this iteration
	rounds  []readRound
	last    uint64 // id of the newest round
	allDue  int64  // monotonic time from which a round asks all followers, see askAllEvery

	barrier *readBarrier // nil unless an entry takes effect before it is committed

	standing atomic.Pointer[standingGrant] // any goroutine may read it
}

// askAllEvery is how often the reads of a group ask all followers, and not only a majority. A follower that heard nothing would fall
// asleep and be unloaded, and its load would delay the group when another member fails.
const askAllEvery = 100 * time.Millisecond

const (
	defaultTick = 50 * time.Millisecond
	// leaseMarginTicks is how much shorter a lease is than ElectionTimeout less LeaseDrift. Followers count in ticks how long they elect no
	// other leader. The first tick may come right after the heartbeat, and two ticks may have been late when the heartbeat came.
	leaseMarginTicks = 3
	// LeaseMargin is that margin with the default tick.
	LeaseMargin = leaseMarginTicks * defaultTick
)

// readRound has the queries that arrived in one iteration of the event loop. They share a read index.
type readRound struct {
	id      uint64
	index   uint64
	allowed bool // the core has returned index
	waiters []func(ReadGrant, error)

	kind     readKind
	lockedAt uint64       // see waitsForDecision
	barrier  *readBarrier // that was there when the round began

	began, allowedAt int64 // monotonic times
}

// startReads asks for one read index for all queries of this iteration.
func (rs *reads) startReads(m *member) {
	if len(rs.arrived) == 0 {
		return
	}
	waiters := rs.arrived
	rs.arrived = nil
	m.traffic.Add(m.loop.now(), 0, len(waiters))
	m.upkeep.noteUse(m)
	if !rs.grantUnderLease(m, waiters) {
		rs.startRound(m, waiters, readQuery)
	}
}

func (rs *reads) startRound(m *member, waiters []func(ReadGrant, error), kind readKind) {
	rs.last++
	err := m.applier.Busy()
	if c := m.applier.Stuck(); kind == readProbe && c != nil && c.Kind == watchdog.Waiting {
		err = nil // the commands may wait for the very query that the probe is for
	}
	if len(rs.rounds) >= applier.MaxAwaited && kind.awaitsDecision() && m.applier.Ledger().ReadsWait {
		err = retryable.Errorf(retryable.ErrLocked, "group %q waits for the decision of a transaction", m.spec.Name)
	}
	if err != nil && (len(rs.rounds) > 0 || kind == readProbe) { // they would wait without end, as those before them
		answerAll(waiters, ReadGrant{}, err)
		return
	}
	if kind == readQuery && rs.awaitUnderLease(m, waiters) {
		return
	}
	if now := m.loop.now(); kind == readForTrial && m.core.Role() == consensus.Leader {
		rs.rounds = append(rs.rounds, readRound{id: rs.last, allowed: true, waiters: waiters, kind: kind, began: now, allowedAt: now})
		rs.answerReads(m)
		return
	}
	if now := m.loop.now(); now >= rs.allDue {
		m.core.AskAll()
		rs.allDue = now + int64(askAllEvery)
	}
	if err := m.core.Read(rs.last); err != nil {
		answerAll(waiters, ReadGrant{}, m.refusal(err))
		return
	}
	rs.rounds = append(rs.rounds,
		readRound{id: rs.last, waiters: waiters, kind: kind, barrier: rs.barrier, began: m.loop.now()})
}

func (rs *reads) readReady(m *member, r consensus.ReadReady) {
	for i := range rs.rounds {
		if b := &rs.rounds[i]; b.id == r.ID {
			b.index, b.allowed, b.allowedAt = r.Index, true, m.loop.now()
			rs.answerReads(m)
			return
		}
	}
}

// answerReads grants the queries whose index has been applied.
func (rs *reads) answerReads(m *member) {
	kept := rs.rounds[:0]
	for _, b := range rs.rounds {
		if !b.allowed || b.kind != readProbe &&
			(b.waitsAtBarrier() || b.index > m.appliedAt || b.waitsForDecision(m.applier.Ledger())) {
			kept = append(kept, b)
			continue
		}
		answerAll(b.waiters, ReadGrant{Index: b.index, member: m, term: m.core.Term(), waits: b.waits(m.loop.now())}, nil)
	}
	clear(rs.rounds[len(kept):])
	rs.rounds = kept
}

func answerAll(waiters []func(ReadGrant, error), grant ReadGrant, err error) {
	for _, done := range waiters {
		done(grant, err)
	}
}

func (rs *reads) failReads(err error) {
	rs.standing.Store(nil)
	for _, b := range append(rs.rounds, readRound{waiters: rs.arrived}) {
		answerAll(b.waiters, ReadGrant{}, err)
	}
	rs.rounds, rs.arrived, rs.barrier = nil, nil, nil
}

// QueryNew answers a query from the state of a new machine, for a group that does not exist.
func (h *Calls) QueryNew(name, typeName string, query func(name string, now time.Time, q []byte) ([]byte, error), q []byte) (result []byte, err error) {
	defer h.timeNew(name, typeName, q, scheduler.Elapsed(h.exec))
	h.calls.Run(0, name, applier.OnStuck(nil), func(slot *watchdog.Slot) {
		slot.Set(watchdog.Query, []byte(typedef.Operation(q)), 0)
		result, err = h.appliers.AnswerQuery(name, feature.Newest, func(q []byte) ([]byte, error) { return query(name, h.clock.Now().UTC(), q) }, q)
	})
	return result, err
}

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
