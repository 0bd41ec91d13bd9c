package reads

import (
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// Rounds are the linearizable queries that wait at a member.
// The zero value is ready for use. Members and evaluations are pointers that serve only as identities.
type Rounds struct {
	arrived []func(Grant, error) // to be asked in this iteration
	rounds  []round
	last    uint64 // id of the newest round
	allDue  int64  // monotonic time from which a round asks all followers, see AskAllEvery

	barrier *barrier // nil unless an entry takes effect before it is committed

	standing atomics.Pointer[StandingGrant] // any goroutine may read it
}

// AskAllEvery is how often the reads of a group ask all followers, and not only a majority. A follower that heard nothing would fall
// asleep and be unloaded, and its load would delay the group when another member fails.
const AskAllEvery = 100 * time.Millisecond

// askWholeCatalogEvery replaces AskAllEvery for the catalog, which asks all followers only to find the fastest ones.
const askWholeCatalogEvery = 5 * time.Second

// A round has the queries that arrived in one iteration of the event loop. They share a read index.
type round struct {
	id      uint64
	index   uint64
	allowed bool // the core has returned index
	waiters []func(Grant, error)

	kind     Kind
	lockedAt uint64   // see waitsForDecision
	barrier  *barrier // that was there when the round began

	began, allowedAt int64 // monotonic times
}

// Add takes a read, and reports whether it has joined the queries that wait for StartArrived. Otherwise the read has
// started a round of its own.
func (rs *Rounds) Add(m Member, kind Kind, done func(Grant, error)) (joined bool) {
	if kind == ForPeer && m.IsCatalog() {
		m.Core().SendCommit()
	} else if kind == ForPeer {
		rs.allDue = 0
	}
	if kind.startsOwnRound() {
		rs.startRound(m, []func(Grant, error){done}, kind)
		return false
	}
	rs.arrived = append(rs.arrived, done)
	return true
}

// Arrived returns how many queries wait for StartArrived.
func (rs *Rounds) Arrived() int { return len(rs.arrived) }

// Len returns the number of rounds in flight.
func (rs *Rounds) Len() int { return len(rs.rounds) }

// Started returns how many rounds have begun so far, including those that a lease has granted at once.
func (rs *Rounds) Started() uint64 { return rs.last }

// Shrink frees what a sleeping member does not need.
func (rs *Rounds) Shrink() {
	rs.arrived = nil
	if len(rs.rounds) == 0 {
		rs.rounds = nil
	}
}

// StartArrived asks for one read index for all queries of this iteration.
func (rs *Rounds) StartArrived(m Member) {
	if len(rs.arrived) == 0 {
		return
	}
	waiters := rs.arrived
	rs.arrived = nil
	if !rs.grantUnderLease(m, waiters) {
		rs.startRound(m, waiters, Query)
	}
}

func (rs *Rounds) startRound(m Member, waiters []func(Grant, error), kind Kind) {
	rs.last++
	err := m.Busy()
	if c := m.Stuck(); kind == Probe && c != nil && c.Kind == watchdog.Waiting {
		err = nil // the commands may wait for the very query that the probe is for
	}
	if len(rs.rounds) >= applier.MaxAwaited && kind.awaitsDecision() && m.Ledger().ReadsWait {
		err = errortable.Errorf(errortable.ErrLocked, "group %q waits for the decision of a transaction", m.Name())
	}
	if err != nil && (len(rs.rounds) > 0 || kind == Probe) { // they would wait without end, as those before them
		answerAll(waiters, Grant{}, err)
		return
	}
	if kind == Query && rs.awaitUnderLease(m, waiters) {
		return
	}
	if now := m.Now(); kind == ForTrial && m.Core().Role() == consensus.Leader {
		rs.rounds = append(rs.rounds,
			round{id: rs.last, allowed: true, waiters: waiters, kind: kind, began: now, allowedAt: now})
		rs.Answer(m)
		return
	}
	if now := m.Now(); now >= rs.allDue {
		m.Core().AskAll()
		rs.allDue = now + int64(AskAllEvery)
		if m.IsCatalog() {
			rs.allDue = now + int64(askWholeCatalogEvery)
		}
	}
	if err := m.Core().Read(rs.last); err != nil {
		answerAll(waiters, Grant{}, m.Refusal(err))
		return
	}
	rs.rounds = append(rs.rounds,
		round{id: rs.last, waiters: waiters, kind: kind, barrier: rs.barrier, began: m.Now()})
}

// Ready takes the read index that the core has returned for a round.
func (rs *Rounds) Ready(m Member, r consensus.ReadReady) {
	for i := range rs.rounds {
		if b := &rs.rounds[i]; b.id == r.ID {
			b.index, b.allowed, b.allowedAt = r.Index, true, m.Now()
			rs.Answer(m)
			return
		}
	}
}

// Answer grants the queries whose index has been applied.
func (rs *Rounds) Answer(m Member) {
	kept := rs.rounds[:0]
	for _, b := range rs.rounds {
		if !b.allowed || b.kind != Probe &&
			(b.waitsAtBarrier() || b.index > m.Applied() || b.waitsForDecision(m.Ledger())) {
			kept = append(kept, b)
			continue
		}
		grant := Grant{Index: b.index, Member: m.Grantor(), Term: m.Core().Term(), Waits: b.waits(m.Now())}
		answerAll(b.waiters, grant, nil)
	}
	clear(rs.rounds[len(kept):])
	rs.rounds = kept
}

// waitsForDecision reports whether a round of queries must wait for the transaction that holds the object: its caller may have heard already that it is
// committed. The same goes for the rest of its series. The round does not wait for later ones, which had not locked the object when the queries began.
func (r *round) waitsForDecision(l *applier.Ledger) bool {
	if l.ReadsWait && r.kind.awaitsDecision() && (r.lockedAt == 0 || r.lockedAt == l.Since) {
		r.lockedAt = l.Since
		return true
	}
	r.index = max(r.index, l.Since) // so that other members answer after the release too
	return false
}

func answerAll(waiters []func(Grant, error), grant Grant, err error) {
	for _, done := range waiters {
		done(grant, err)
	}
}

// Fail ends all reads with an error, and withdraws the standing grant.
func (rs *Rounds) Fail(err error) {
	atomics.Store(&rs.standing, nil)
	for _, b := range append(rs.rounds, round{waiters: rs.arrived}) {
		answerAll(b.waiters, Grant{}, err)
	}
	rs.rounds, rs.arrived, rs.barrier = nil, nil, nil
}
