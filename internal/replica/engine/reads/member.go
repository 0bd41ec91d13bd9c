// Package reads decides when a leader may answer a linearizable query.
//
// Queries that arrive together share a round. The round gets a Grant once a majority or a lease has confirmed the
// leader, its index is applied, and neither a transaction nor a barrier holds it back. Each waiter is called once.
//
// Rounds belongs to its member's event loop, except that any goroutine may call Rounds.Standing. The loop must call
// Ready for each read index of the core, Answer when entries are applied, and Fail when the leadership ends.
package reads

import (
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// Member is what the rounds need of their member. Each call gets it as an argument, so that Rounds stays small.
type Member interface {
	Grantor() any // for Grant.Member
	Name() string // of the group
	Core() Core
	Now() int64 // monotonic
	ElectionTimeout() time.Duration
	// IsCatalog is true for the group that has a follower on every node, and never stops its heartbeats.
	IsCatalog() bool
	// Applied returns the last index that the apply worker has reported.
	Applied() uint64
	// Ledger, Busy and Stuck are those of applier.Applier.
	Ledger() *applier.Ledger
	Busy() error
	Stuck() *watchdog.Call
	// Refusal turns an error of the core into an error for callers.
	Refusal(error) error
}

// Core is the part of consensus.Core that reads use.
type Core interface {
	Role() consensus.Role
	Term() uint64
	Commit() uint64
	LastIndex() uint64
	MinMatch() uint64
	Read(id uint64) error
	AskAll()
	SendCommit()
	LeaseUntil() int64
	LeaseIndex() uint64
	RenewLease()
}
