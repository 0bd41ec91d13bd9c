// Package parked keeps the direct transactions that the leaders of one event loop coordinate. Only that event loop may use it, but the courier
// resumes a transaction from any goroutine.
//
// The leader of a direct transaction's coordinator parks the caller's proposal while the courier prepares the participant. Nothing of that is in the
// log, so an inquiry that went through the log would abort a transaction that may still commit. Three rules prevent that, and need no clock:
//
//   - The transaction is open from before its prepare until its item is proposed or refused.
//   - Only the member that has opened it can propose it, and only in the same term.
//   - That member answers an inquiry about an open transaction itself, with "pending".
//
// So any inquiry in the log comes after the item, or else the item is never committed.
package parked

import (
	"errors"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// queueTimeout is how long an item waits for its entry while no step or command runs. Its caller then has the time for a RequestBegin that is aborted.
	queueTimeout = 1800 * time.Millisecond
	// ConfirmAfter is the time without an entry after which a leader confirms that it still has a majority, see Coordinator.Confirm.
	ConfirmAfter = 500 * time.Millisecond
	// lockTimeout is how long an item waits behind one holder of the coordinator's lock, while it keeps its participant locked.
	lockTimeout = time.Second
	// deadlockTimeout is that for a coordinator whose name comes first. Its item waits against the order of names, perhaps in a circle.
	deadlockTimeout = 250 * time.Millisecond
	// parkedOverhead is about what a parked proposal costs beside its body, mostly for the stack of a goroutine.
	parkedOverhead = 4 << 10
)

// A Transaction is the state of a direct transaction in its coordinator's leader.
type Transaction struct {
	group        *Group // nil unless the transaction is open
	coordinator  Coordinator
	parent       tracing.Context
	id           protocol.ID
	participant  string
	term         uint64
	size         int
	againstOrder bool        // the coordinator's name comes first
	proposed     bool        // as a RequestVoted, so it may commit
	holder       protocol.ID // the last one that the item has waited for
	givesUpAt    int64       // behind that holder. It is monotonic, like the next
	parkedAt     int64
	queuedAt     int64         // 0 until the item has come back from the courier
	patience     time.Duration // how long the item may wait from then on

	mu      sync.Mutex
	callers []func([]byte, error) // one for each copy of the request, nil once they are answered
}

// New returns a transaction that is not open yet. Its prepare continues the span of a traced caller.
func New(parent tracing.Context) *Transaction { return &Transaction{parent: parent} }

// Term returns the term in which the transaction was opened.
func (d *Transaction) Term() uint64 { return d.term }

// Queued is called when the item has come back from the courier, and joins the queue of its group.
func (d *Transaction) Queued(now int64) {
	d.queuedAt = now
	if d.queuedAt-d.parkedAt >= int64(ConfirmAfter) {
		d.coordinator.Confirm() // the majority may have been lost during a slow prepare
	}
}

// GivesUp reports whether the voted item has waited too long for the coordinator's lock, or the holder needs its participant. The item must then be
// declined with the status.
func (d *Transaction) GivesUp(l *applier.Ledger, now int64) (protocol.Status, bool) {
	timeout, status := lockTimeout, protocol.StatusDeclined
	if d.againstOrder {
		timeout, status = deadlockTimeout, protocol.StatusBusy
	}
	if d.holder != l.Holder {
		d.holder, d.givesUpAt = l.Holder, now+int64(timeout)
	}
	return status, now >= d.givesUpAt || d.againstOrder && l.HolderNeeds(d.participant)
}

// Proposed is called when the item is in the log, as a request of the given kind.
func (d *Transaction) Proposed(as protocol.RequestKind) {
	d.proposed = as == protocol.RequestVoted
	d.close()
}

// close ends the time in which a transaction is open.
func (d *Transaction) close() {
	if d.group != nil {
		d.group.bytes -= d.size
		d.group, d.coordinator = nil, nil
	}
}

func (d *Transaction) answered() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.callers == nil
}

// join lets a copy of the request wait for the same answer, and reports whether it does. A caller sends copies while a slow step runs, and each
// would run the participant's steps again.
func (d *Transaction) join(done func([]byte, error)) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.callers != nil {
		d.callers = append(d.callers, done)
	}
	return d.callers != nil
}

// answer answers all copies. An error would not tell their caller that the earlier ones were dropped too, so it becomes a protocol.Refusal if they were.
func (d *Transaction) answer(result []byte, err error) {
	d.mu.Lock()
	callers := d.callers
	d.callers = nil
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
