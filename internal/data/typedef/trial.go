package typedef

import (
	"encoding/binary"
	"time"
)

// A Role says what a step is for. It is stored, so only append to the list. All roles but Listed need feature.TransactionFunctions.
type Role uint8

const (
	// Listed is a step of group.Transact. Its error fails the transaction.
	Listed Role = iota
	// Succeeded is a call that a transaction function has made. It must give the answer that the function has Seen.
	Succeeded
	// Rejected is like Succeeded for a command that has returned an error. It changes nothing, so its step counts as a query.
	Rejected
	// Absent requires that the group does not exist.
	Absent
	// KeepsValue requires that the object does not know the Key, and stores the Value under it.
	KeepsValue

	// The roles for holds do not make a transaction. They travel like one, so they are routed and authorized like one.

	// Hold keeps others from changing an object for a short time. Its Value is a new HoldID, and it takes the place of
	// the Step.Hold, if there is one. It fails with a Conflict if the caller must ask again. See HoldResult.
	Hold
	// HoldNew is Hold, and creates the object if there is none.
	HoldNew
	// HoldIfFree is Hold, but fails with a Conflict instead of waiting.
	HoldIfFree
	// Release ends a hold.
	Release
	// Renew extends a hold. Its result is one byte, a Renewal. Nodes of release 6 refuse this role and the later ones.
	Renew
	// HoldNewIfFree is HoldNew, but fails with a Conflict instead of waiting.
	HoldNewIfFree

	// Concludes marks a function that stands in for listed steps with an idempotency key. Its Value is their encoded
	// Outcome, and its Seen the hash of their encoding. It is the last step of the first group.
	Concludes
	roles
)

// ManagesHolds reports whether a step takes or releases a hold.
func (r Role) ManagesHolds() bool { return r >= Hold && r <= HoldNewIfFree }

// NamesHolds reports whether a step is about a hold that exists. Many such steps can travel together.
func (r Role) NamesHolds() bool { return r == Release || r == Renew }

// CreatesObject reports whether a hold creates its object if there is none.
func (r Role) CreatesObject() bool { return r == HoldNew || r == HoldNewIfFree }

// Waits reports whether a hold waits for a busy object.
func (r Role) Waits() bool { return r == Hold || r == HoldNew }

// A hold lasts for HoldTime after it was taken or renewed, and for MaxHoldTime in total. That is well below the time
// after which a waiting transaction is aborted. Safety depends on neither.
const (
	HoldTime    = time.Second
	MaxHoldTime = 5 * time.Second
)

// A Renewal is the answer to a Renew.
type Renewal uint8

const (
	HoldLost      Renewal = iota // the object is no longer held, or nobody knows
	HoldExtended                 // it is held for another HoldTime
	HoldExhausted                // it is held until MaxHoldTime is over, which is sooner
)

// HasOperation reports whether a step runs a command or query.
func (r Role) HasOperation() bool { return r <= Rejected }

// HoldMark ends the ID of a hold.
const HoldMark = "\x00a hold\x00"

// RenewedHold is a flag in the first byte of the ID of a hold that takes the place of another one.
const RenewedHold = 0x80

// HoldID returns the ID of a hold, for a number that no other hold of its object has.
func HoldID(unique uint64) []byte {
	return append(binary.BigEndian.AppendUint64(nil, unique&^(RenewedHold<<56)), HoldMark...)
}

// HoldResult returns the result of a step that takes a hold, at a time of the object in ns since 1970. It is empty if there is no hold.
func HoldResult(id []byte, at int64) []byte {
	if len(id) == 0 {
		return nil
	}
	return append(binary.BigEndian.AppendUint64(nil, uint64(at)), id...)
}

// ReadHoldResult reads what HoldResult returned.
func ReadHoldResult(b []byte) (id []byte, at int64) {
	if len(b) <= 8 {
		return nil, 0
	}
	return b[8:], int64(binary.BigEndian.Uint64(b))
}

// Conflict is the text of the failure of a step whose object no longer is as a transaction function has seen it.
const Conflict = "another call has changed what the transaction has read"

// KeyConflict is Conflict for a unique key that other objects have taken or freed. Only Tracked steps fail with it.
const KeyConflict = "another call has taken or freed a key that the transaction has used"

// Upgrading is the text of the error for a transaction function in a fleet that still has nodes of release 5.
const Upgrading = "group.Atomically needs a release after 5 on all nodes: finish the upgrade"

// A TrialMode says what the leader does with a Trial.
type TrialMode uint8

const (
	// Try runs the last step on top of the others, and takes all of them back. The leader need not confirm that it still leads.
	Try TrialMode = iota
	// Check finds out whether the steps still give the same answers. It is linearizable.
	Check
	// LookUp returns the value that is stored under the Key. It is linearizable.
	LookUp
)

// A Trial asks the leader of one object about the calls of a transaction function. It changes nothing, and travels as a query.
type Trial struct {
	Mode   TrialMode `msgpack:"m"`
	Steps  Steps     `msgpack:"s"`
	Ticket uint64    `msgpack:"r"` // from the last TrialAnswer of this object, or 0
	Key    string    `msgpack:"y,omitempty"`
	// Short says that a Try has only its new step. The leader knows the earlier ones by the Ticket, or answers Forgotten.
	Short bool `msgpack:"h,omitempty"`
	// Listed says that the function stands in for listed steps. The Result of a Failed step is then its encoded Outcome.
	Listed bool `msgpack:"l,omitempty"`
	// Holding says that the function holds other objects, so a Try must not wait for a transaction.
	Holding bool `msgpack:"o,omitempty"`

	// The first trial after a conflict reports it to the node that gets the call, for traces and metrics. Only the caller knows of all conflicts.
	Conflict string `msgpack:"c,omitempty"` // the object
	Attempt  int    `msgpack:"n,omitempty"` // that the conflict has ended, from 1
}

// Tracked reports whether the steps are.
func (t *Trial) Tracked() bool { return len(t.Steps) > 0 && t.Steps[len(t.Steps)-1].Tracked }

// Operation returns the name under which a trial appears in traces and among the slow calls.
func (t *Trial) Operation() string {
	switch t.Mode {
	case Check:
		return "(check)"
	case LookUp:
		return "(key)"
	}
	return Operation(t.Steps[len(t.Steps)-1].Body)
}

// A TrialStatus is the main part of a TrialAnswer.
type TrialStatus uint8

const (
	// Answered has the Result of the step or of the key. For a Check it says that nothing which the steps have read was changed since the last answer.
	Answered TrialStatus = iota
	// Failed has the error of the step.
	Failed
	// Renewed says that a Check gave the same answers, although the object was changed in between.
	Renewed
	// Conflicted says that an earlier step gives another answer now.
	Conflicted
	// Missing says that there is no such group, or no such key.
	Missing
	// KeyReused says that the key belongs to another kind of call.
	KeyReused
	// Forgotten says that a Short trial must be sent again with all steps.
	Forgotten
)

// A TrialAnswer is the result of a Trial.
type TrialAnswer struct {
	Status TrialStatus `msgpack:"s"`
	Result []byte      `msgpack:"b"` // for Failed, the text of the error
	Seen   []byte      `msgpack:"h"` // for Step.Seen
	Ticket uint64      `msgpack:"r"` // names what the leader remembers of the steps

	Identity string `msgpack:"i,omitempty"` // of the error, see package errorid
	Refusal  string `msgpack:"f,omitempty"` // the text of the library's error that it stands for, unless it is a MachineError

	Absent bool `msgpack:"a,omitempty"` // the object does not exist yet, so the steps ran on a new state
	Unfit  bool `msgpack:"u,omitempty"` // the step has Failed because the build of the node cannot read it
	Twice  bool `msgpack:"2,omitempty"` // the fleet is one for tests, and asks to run each function twice

	Time int64 `msgpack:"t,omitempty"` // of the answer, in ns since 1970; 0 from release 6

	// Tracked confirms Step.Tracked. Without it, the leader has checked the step's keys itself, and the next fields are
	// empty.
	Tracked bool   `msgpack:"k,omitempty"`
	Keys    []byte `msgpack:"y,omitempty"` // in globalindex.UsesFormat, if the step has used any
	Ended   bool   `msgpack:"e,omitempty"` // the steps have ended the object
}

var (
	trialFormat       = NewFormat[Trial]()
	TrialAnswerFormat = NewFormat[TrialAnswer]()
)

// isValid reports whether a transaction function could have made the trial.
func (t *Trial) isValid() bool {
	if t.Mode > LookUp || t.Short && (t.Mode != Try || len(t.Steps) != 1) || len(t.Steps) > MaxSteps {
		return false
	}
	for _, s := range t.Steps {
		if s.Role != Succeeded && s.Role != Rejected || s.isInternal() {
			return false
		}
	}
	return t.Mode != Try || len(t.Steps) > 0 && t.Steps[len(t.Steps)-1].Role == Succeeded
}

// isInternal reports whether the body is one of the fleet's own, such as Discard. No function may send that, whatever type its step claims.
func (s *Step) isInternal() bool { return len(s.Body) > 0 && s.Body[0] == 0 }

// Settle completes the last step of a Try with its answer.
func (s *Step) Settle(a TrialAnswer) {
	if s.Seen, s.Tracked = a.Seen, a.Tracked; a.Status == Failed && !s.Query {
		s.Role, s.Query = Rejected, true
	}
}
