// Package transaction commits steps in several objects together. Its records in the ledger are the lock, the decisions, and the outcomes that
// callers have not collected.
//
// A transaction is a two-phase commit. A participant runs its steps, and holds the result back in a lock. One entry of the coordinator decides, and
// the coordinator keeps the decision until all participants have heard it. A transaction waits for a group only while it holds none of a later name, so
// transactions do not wait for each other in a circle. If a lost or late request closes one, a direct transaction gives up after a second.
//
// Each lock of a participant has a token, and a decision commits only the locks whose tokens it names. So a late copy of a prepare, which makes another
// lock, is never committed. A participant that waits for long asks the coordinator. If that has neither the lock nor the decision, it has aborted.
//
// Most transactions are direct (direct.go), and the others are ordered (protocol.go). DESIGN.md describes both.
package transaction

import (
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// A Lock is a prepared transaction.
type Lock struct {
	ID          protocol.ID
	Coordinator string // empty in the coordinator itself
	Token       uint64
	Attempt     protocol.Attempt // that has the lock. In the coordinator: that may decide
	Results     [][]byte         // of the steps of this group
	Failed      bool             // in a direct transaction, a step has failed. Then Results has only the encoded outcome
	Steps       []byte           // all of them, in typedef.StepsFormat; only in the coordinator, like Conflict
	Conflict    string           // the participant at which the parallel attempt has ended, if it has
	trial.Held
	keys.Claim             // only in the first group
	stage.Stamp            // only in an object that keeps history
	Value       keys.Value // only in the object that stores the key of a transaction function
}

// decides reports whether the lock is that of the coordinator.
func (l *Lock) decides() bool { return l.Coordinator == "" }

// A Decision ends a transaction.
type Decision struct {
	Attempt      protocol.Attempt
	Outcome      typedef.Outcome
	Participants []Participant // that may have a lock
	Forget       []protocol.ID // earlier transactions, as with ChoreForget
}

// A Participant is a group of a transaction other than its coordinator.
type Participant struct {
	Name  string
	Token uint64 // 0 if the transaction is aborted
	// Outcome is the encoded one of a direct transaction, if the participant keeps the caller's key. Otherwise it has only the Time, if there is one.
	Outcome []byte
}

// MustHear reports whether the participant would lose something if it found no decision, and aborted.
func (p Participant) MustHear() bool { return p.Token != 0 || len(p.Outcome) > 0 }

// Resolve returns the request that tells the participant the decision.
func (p Participant) Resolve(id protocol.ID) protocol.Request {
	return protocol.Resolve{Transaction: id, LockToken: p.Token, Outcome: p.Outcome}.Request()
}

// Failure returns the outcome of a transaction that fails at a step.
func Failure(step int, err error) typedef.Outcome {
	return typedef.Outcome{Failed: true, Step: step, Failure: protocol.EncodeRefusal(err)}
}

// LockOf returns the lock, if a transaction holds it.
func LockOf(l *ledger.Ledger, id protocol.ID) (Lock, bool) {
	if id == (protocol.ID{}) || l.Holder() != id {
		return Lock{}, false
	}
	return decodeLock(l.EncodedLock())
}

// Decisions yields the transactions that were decided here, and whose participants may not know it yet. See Participants.
func Decisions(l *ledger.Ledger) iter.Seq[protocol.ID] {
	return func(yield func(protocol.ID) bool) {
		for id := range l.Scan(ledger.KeyOf(ledger.RecordDecision, ""), "") {
			if !yield(protocol.ID([]byte(id))) {
				return
			}
		}
	}
}

// Participants returns those of a transaction among the Decisions.
func Participants(l *ledger.Ledger, id protocol.ID) []Participant {
	all, _ := decodeParticipants(l.Get(ledger.KeyFor(ledger.RecordDecision, id)))
	return all
}

// SummarizeResults returns the outcome of steps that have succeeded, unless their results are too large.
func SummarizeResults(results [][]byte) typedef.Outcome {
	size := 0
	for i, r := range results {
		if size += len(r); size > keys.MaxKeptResult {
			return Failure(i, fmt.Errorf("the results of a transaction have at most %d bytes: %w", keys.MaxKeptResult, group.ErrStateTooLarge))
		}
	}
	return typedef.Outcome{Results: results}
}

// NoObject returns the error of a transaction with a step for a state machine.
func NoObject(name string) error {
	return fmt.Errorf("%w: group %q is a state machine, and only objects take part in transactions: use group.DefineObject", group.ErrInvalidArgument, name)
}

// Coordinates reports whether the object is locked by a transaction that it decides itself.
func Coordinates(l *ledger.Ledger) bool {
	return l.Locked() && l.EncodedLock()[len(protocol.ID{})]&lockDecides != 0
}

// Prepared returns the lock of a transaction that another group decides. A hold is none.
func Prepared(l *ledger.Ledger) (Lock, bool) {
	lock, held := LockOf(l, l.Holder())
	return lock, held && !lock.decides() && !lock.ID.IsHold()
}
