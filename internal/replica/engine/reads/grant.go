package reads

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// A Grant allows one linearizable query to be answered from the local state. Ask engine.Calls.Holds after the answer is
// computed.
type Grant struct {
	// Any member that has applied Index may also answer the query, at any later time.
	Index uint64
	// LeaseUntil is the monotonic time at which a grant under a lease ends, 0 if a quorum was asked.
	LeaseUntil int64
	Member     any // that gave the grant
	Term       uint64
	Waits      Waits
	// Record is set instead of Member if the leader of Group has given the grant without being loaded.
	Record *residency.Unloaded
	Group  ident.GroupID
}

// Kind says what a read waits for, once a majority has confirmed the leader.
type Kind uint8

const (
	Query    Kind = iota // until the index is applied, and a transaction that holds the object is decided
	ForPeer              // as Query, but a follower answers
	ForWatch             // as Query, but always granted on the event loop
	ForScan              // as Query, but it is no use of the group, and always asks a majority
	Confirm              // until the index is applied
	Probe                // for nothing
	// Only until a transaction that holds the object is decided. It asks no majority, so its grant allows no query.
	ForTrial
	ForWriter // as ForScan, but only until the index is applied. See globalindex.Probe.Passes
)

// awaitsDecision reports whether a round of this kind waits for a transaction that holds the object. Reads for peers and watches join the rounds of queries.
func (k Kind) awaitsDecision() bool {
	return k == Query || k == ForScan || k == ForTrial
}

// startsOwnRound reports whether a read must not share the round of the queries. That round may come to wait for a lock
// even if the object is free when it begins.
func (k Kind) startsOwnRound() bool {
	return k != Query && k != ForPeer && k != ForWatch
}

// Waits is what a query has waited for until its Grant.
type Waits struct {
	At                     int64 // monotonic time of the grant
	Early, Quorum, Applied time.Duration
	Locked                 bool // Applied includes the wait for a transaction
}

// waits returns those of a round that is granted now.
func (r *round) waits(now int64) Waits {
	return Waits{
		At: now, Quorum: time.Duration(r.allowedAt - r.began), Applied: time.Duration(now - r.allowedAt),
		Locked: r.lockedAt != 0,
	}
}

// AfterWaiting makes the grant that done gets include the nanoseconds for which the query has waited for its member's load or event loop.
func AfterWaiting(nanos int64, done func(Grant, error)) func(Grant, error) {
	return func(g Grant, err error) {
		g.Waits.Early += time.Duration(nanos)
		done(g, err)
	}
}
