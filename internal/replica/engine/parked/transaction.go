// Package parked keeps the direct transactions that the leaders of one event loop coordinate. Only that event loop may use it, but the courier
// resumes a transaction from any goroutine.
//
// The leader of a direct transaction's coordinator parks the caller's proposal while the courier prepares the participants. Nothing of that is in the
// log, so an inquiry that went through the log would abort a transaction that may still commit. Three rules prevent that, and need no clock:
//
//   - The transaction is open from before its prepare until its item is proposed or refused.
//   - Only the member that has opened it can propose it, and only in the same term.
//   - That member answers an inquiry about an open transaction itself, with "pending".
//
// So any inquiry in the log comes after the item, or else the item is never committed.
package parked

import (
	"bytes"
	"errors"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// queueTimeout is how long an item waits for its entry while no step or command runs. Its caller then has the time for a RequestBegin that is aborted.
	queueTimeout = 1800 * time.Millisecond
	// ConfirmAfter is the time without an entry after which a leader confirms that it still has a majority, see Coordinator.Confirm.
	ConfirmAfter = 500 * time.Millisecond
	// lockTimeout is how long an item waits behind one holder of the coordinator's lock, while it keeps its participants locked.
	lockTimeout = time.Second
	// A transaction that has taken slowAfter keeps its result for resultLasts. Its caller may be between two attempts when the result comes.
	slowAfter, resultLasts = time.Second, 5 * time.Second
	// maxKeptResult keeps the memory of those results in proportion to that of the open transactions, which has a limit.
	maxKeptResult = 4 * parkedOverhead
	// parkedOverhead is about what a parked proposal costs beside its body, mostly for the stack of a goroutine.
	parkedOverhead = 4 << 10
)

// A Transaction is the state of a direct transaction in its coordinator's leader.
type Transaction struct {
	group        *Group // nil unless the transaction is open
	coordinator  Coordinator
	parent       tracing.Context
	id           protocol.ID
	term         uint64
	size         int
	granted      func() // set while it waits for a reservation
	reserved     bool
	againstOrder bool        // it had a reservation until its item was queued
	proposed     bool        // as a RequestVoted, so it may commit
	holder       protocol.ID // the last one that the item has waited for
	givesUpAt    int64       // behind that holder. It is monotonic, like the next
	parkedAt     int64
	queuedAt     int64         // 0 until the item has come back from the courier
	patience     time.Duration // how long the item may wait from then on
	joinUntil    int64         // when the kept result expires; set at the next tick

	mu      sync.Mutex
	callers []func([]byte, error) // one for each copy of the request, nil once they are answered
	result  []byte                // kept for late copies, if it is small and the transaction was slow
}

// New returns a transaction that is not open yet. Its prepare continues the span of a traced caller.
func New(parent tracing.Context) *Transaction { return &Transaction{parent: parent} }

// Term returns the term in which the transaction was opened.
func (d *Transaction) Term() uint64 { return d.term }

// Queued is called when the item has come back from the courier, and joins the queue of its group.
func (d *Transaction) Queued(now int64) {
	d.queuedAt, d.againstOrder = now, d.reserved
	d.unreserve()
	if d.queuedAt-d.parkedAt >= int64(ConfirmAfter) {
		d.coordinator.Confirm() // the majority may have been lost during a slow prepare
	}
}

// AgainstOrder reports whether the item holds a later name than the coordinator's. No other transaction may lock the coordinator before it.
func (d *Transaction) AgainstOrder() bool { return d.againstOrder }

// GivesUp reports whether the voted item has waited too long behind one holder of the coordinator's lock. The item must then be declined.
func (d *Transaction) GivesUp(holder protocol.ID, now int64) bool {
	if d.holder != holder {
		d.holder, d.givesUpAt = holder, now+int64(lockTimeout)
	}
	return now >= d.givesUpAt
}

// Proposed is called when the item is in the log, as a request of the given kind.
func (d *Transaction) Proposed(as protocol.RequestKind) {
	d.proposed = as == protocol.RequestVoted
	d.close()
}

// close ends the time in which a transaction is open.
func (d *Transaction) close() {
	if d.group != nil {
		d.unreserve()
		if d.group.bytes -= d.size; d.group.bytes == 0 {
			d.group.queue = nil
		}
		d.group, d.coordinator = nil, nil
	}
}

// isOver reports whether copies of the request can no longer join.
func (d *Transaction) isOver(now int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.result != nil && d.joinUntil == 0 {
		d.joinUntil = now + int64(resultLasts)
	}
	return d.callers == nil && (d.result == nil || now >= d.joinUntil)
}

// join gives a copy of the request the same answer, now or later, and reports whether it does. A caller sends copies while a slow step runs,
// and each would run the participant's steps again.
func (d *Transaction) join(done func([]byte, error)) bool {
	d.mu.Lock()
	waits, result := d.callers != nil, d.result
	if waits {
		d.callers = append(d.callers, done)
	}
	d.mu.Unlock()
	if result != nil {
		done(bytes.Clone(result), nil)
	}
	return waits || result != nil
}

// answer answers all copies. An error would not tell their caller that the earlier ones were dropped too, so it becomes a protocol.Refusal if they were.
func (d *Transaction) answer(result []byte, err error, now int64) {
	d.mu.Lock()
	callers := d.callers
	d.callers = nil
	if err == nil && len(result) <= maxKeptResult && now-d.parkedAt >= int64(slowAfter) {
		d.result = bytes.Clone(result)
	}
	d.mu.Unlock()
	if errors.Is(err, group.ErrAborted) && !d.proposed {
		result, err = protocol.Refusal(protocol.StatusAborted, len(callers)), nil
	} else if err != nil && !d.proposed {
		result, err = protocol.Refusal(protocol.StatusDeclined, len(callers)), nil
	}
	for _, done := range callers {
		done(result, err)
	}
}
