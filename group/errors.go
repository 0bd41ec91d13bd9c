package group

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// Errors of calls. They are usually wrapped in a [CallError].
var (
	// ErrNoGroup means that no group has the name.
	ErrNoGroup = errortable.ErrNoGroup
	// ErrNoMember means that this node has no replica of the group, and the call asked for one with [Local].
	ErrNoMember = errortable.ErrNoMember
	// ErrMemberFailed means that the replica stopped because its machine panicked or killed the process, or its data is damaged.
	ErrMemberFailed = errortable.ErrMemberFailed
	// ErrOverloaded means that a queue is full.
	ErrOverloaded = errortable.ErrOverloaded
	// ErrCommandTooLarge means that a command exceeds [Config.MaxCommandBytes].
	ErrCommandTooLarge = errortable.ErrCommandTooLarge
	// ErrTooManySessions means that the group has [Config.MaxSessions] sessions and none has expired.
	ErrTooManySessions = errortable.ErrTooManySessions
	// ErrSessionExpired means that the group no longer knows whether the command was applied: its session was idle for
	// [Config.SessionTTL], or its result was dropped. An earlier attempt may have been applied; this one was not.
	ErrSessionExpired = errortable.ErrSessionExpired
	// ErrTooManyGroups means that a call would have created a group, and the fleet has [OnDemand].MaxGroups of the type.
	ErrTooManyGroups = errortable.ErrTooManyGroups
	// ErrTooManyPending means that a command wants more timers or effects than its group can have.
	ErrTooManyPending = errortable.ErrTooManyPending
	// ErrTooManyMessages means that a command sends a message, and its group's backlog is full; see [Operation.Send].
	ErrTooManyMessages = errortable.ErrTooManyMessages
	// ErrKeyReused means that the group knows the key from another command or transaction; see [WithKey]. Nothing was applied.
	ErrKeyReused = errortable.ErrKeyReused
	// ErrTooManyKeys means that the group has as many keys as [Definition.KeepKeys] allows. Nothing was applied.
	ErrTooManyKeys = errortable.ErrTooManyKeys
	// ErrAborted means that a group of a transaction did not answer in time. Nothing was applied.
	ErrAborted = errortable.ErrAborted
	// ErrResultLost means that a command or transaction was applied, but its result is too large for a client or a [Reply], or cannot be encoded,
	// decoded or shown as JSON. Do not send it again. [OutcomeOf] reports Unknown, so that nobody takes it for a failure.
	ErrResultLost = errortable.ErrResultLost

	// ErrUnknownType means that a node does not have the group's type in fleet.Config.Types.
	ErrUnknownType = errortable.ErrUnknownType
	// ErrWrongType means that the operation belongs to another type than the group.
	ErrWrongType = errortable.ErrWrongType
	// ErrUnknownOperation means that the group's type has no such operation, or that a node runs an older build.
	ErrUnknownOperation = errortable.ErrUnknownOperation
	// ErrInvalidArgument means that an argument has the wrong form.
	ErrInvalidArgument = errortable.ErrInvalidArgument
	// ErrNoJSON means that [CallJSON] was used for a [RawType].
	ErrNoJSON = errortable.ErrNoJSON
)

// Errors of objects, see [DefineObject]. They come in a [MachineError], as does [ErrTooManyPending] or [ErrTooManyMessages] if the
// command returns it. All these are refusals: the command has changed nothing, no key keeps the error, and a message or timer waits.
var (
	// ErrPanicked means that the command or query panicked. If it was the command of a state machine, the error is a [CallError] with the outcome
	// Unknown instead: the command is in the log, and all calls of the group fail like this until a build can apply it or an operator skips it.
	ErrPanicked = errortable.ErrPanicked
	// ErrStateTooLarge means that the command would make the object larger than [Definition.MaxStateBytes] allows, or that its result, rows, timers
	// and effects have more than 7 MiB. If such a command has changed rows, the error also matches [ErrTableLimit], and is an answer like that one.
	ErrStateTooLarge = errortable.ErrStateTooLarge
	// ErrCannotEncode means that the state after the command, or its result, breaks the rules of [Define].
	ErrCannotEncode = errortable.ErrCannotEncode
	// ErrStateMismatch means that the stored state does not fit the type in the build that was asked. The text names the fields.
	ErrStateMismatch = errortable.ErrStateMismatch
	// ErrTablesFull means that the tables of an object would exceed [Definition.MaxTableBytes]. Deletes still work. It also matches [ErrTableLimit].
	ErrTablesFull = errortable.ErrTablesFull
	// ErrNoMemory means that tables cannot grow, because their rows must stay in the memory of a node, and exceed its
	// fleet.Config.MemberMemory. Deletes still work. Any other shortage of memory is reported as ErrOverloaded.
	ErrNoMemory = errortable.ErrNoMemory
	// ErrNoSpace means that tables on disk cannot grow, because the volume of a member has less than 2 GiB free, and less than a quarter. Deletes still work.
	ErrNoSpace = errortable.ErrNoSpace
	// ErrIndexNotReady means that an [Index] or a [GlobalIndex] is not built yet, is unique and has met duplicates, or has a part that is unavailable.
	ErrIndexNotReady = errortable.ErrIndexNotReady
)

// Answers of the objects of a type that declares which commands create them. They come in a [MachineError].
var (
	// ErrNotFound means that no command has created the object, or that it has ended; see [Operation.Creates].
	ErrNotFound = errortable.ErrNotFound
	// ErrExists means that a command declared with [Operation.CreatesNew] has found its object.
	ErrExists = errortable.ErrExists
)

// Answers of tables and streams. If an operation returns one, errors.Is finds it in the caller's [MachineError].
var (
	// ErrDuplicate means that another row has the key, in a unique index or for [Rows.Insert]. The text names the table and the index.
	ErrDuplicate = errortable.ErrDuplicate
	// ErrTableLimit means that a row, a key or an operation would exceed a limit, see [Table]. The text says which. No retry can succeed, unless the
	// error also matches [ErrTablesFull].
	ErrTableLimit = errortable.ErrTableLimit
	// ErrTrimmed means that a stream no longer has the item that follows a [Position].
	ErrTrimmed = errortable.ErrTrimmed
	// ErrStreamBroken means that a stream has no item at a [Position], or another one: its object has ended, or was set back by a restore or recovery.
	ErrStreamBroken = errortable.ErrStreamBroken
)

// Outcome says what happened to a command whose call returned an error.
type Outcome uint8

const (
	// Unknown: the command may have been applied, or may still be. Repeat it only with the same idempotency key
	// (see [WithKey]), or with its [CommandID].
	Unknown Outcome = iota
	// NotProposed: the command was not and will not be applied. It can be sent again.
	NotProposed
	// Final: the group has answered. The same call gets the same answer again, unless an object had no room for it, or its build could not run it.
	Final
)

// String returns "unknown", "not proposed" or "final".
func (o Outcome) String() string {
	switch o {
	case NotProposed:
		return "not proposed"
	case Final:
		return "final"
	default:
		return "unknown"
	}
}

// OutcomeOf returns what happened to a command whose call returned err. For nil it is Final. [IsTemporary] tells whether to retry.
func OutcomeOf(err error) Outcome {
	var call *CallError
	var machine *MachineError
	var other interface{ Outcome() Outcome } // errors of the engine have this method
	switch {
	case err == nil:
		return Final
	case errors.As(err, &call):
		return call.Outcome
	case matchesAny(err, context.Canceled, context.DeadlineExceeded):
		return Unknown
	case errors.As(err, &machine):
		return Final
	case errors.As(err, &other):
		return other.Outcome()
	}
	switch errortable.OutcomeOf(err) {
	case errortable.NotProposed:
		return NotProposed
	case errortable.Final:
		return Final
	}
	return Unknown
}

// CallError is the error of a failed call. errors.Is and errors.As find its cause.
type CallError struct {
	Op       string  // "command", "query", "watch" or "transaction"
	Group    string  // the group's name
	Attempts int     // how often the call was sent
	Outcome  Outcome // of the command; NotProposed or Final for queries and watches
	// CommandID repeats a command safely if the outcome is Unknown; see [WithCommandID].
	CommandID CommandID
	Err       error // the cause
}

// Error describes the failure and says what to do.
func (e *CallError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s of group %q failed", e.Op, e.Group)
	switch {
	case e.Attempts == 1:
		b.WriteString(" after 1 attempt")
	case e.Attempts > 1:
		fmt.Fprintf(&b, " after %d attempts", e.Attempts)
	}
	if e.Err != nil {
		cause := e.Err.Error()
		if e.advice() != "" {
			cause = innerAdvice().ReplaceAllString(cause, "")
		}
		b.WriteString(": " + cause)
	}
	return b.String() + e.advice()
}

// innerAdvice matches the advice of a call that was made for this one, such as the creation of its object. That is
// about another command, and a client gets it only as text.
var innerAdvice = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(` \((not proposed: safe to send again|outcome unknown: [^()]*)\)`)
})

// advice returns the end of the error's text, which says whether to send the call again.
func (e *CallError) advice() string {
	switch {
	case e.Op == "query", e.Op == "watch": // they change nothing, so there is no outcome to act on
	case e.Outcome == NotProposed:
		return " (not proposed: safe to send again)"
	case e.Outcome == Final, errors.Is(e.Err, ErrSessionExpired), errors.Is(e.Err, ErrResultLost): // its text says what to do
	case e.CommandID.IsZero():
		return " (outcome unknown: it may have been applied; read the state before sending it again, unless it has a key)"
	default:
		return fmt.Sprintf(" (outcome unknown: send it again with command id %s)", e.CommandID)
	}
	return ""
}

// Unwrap returns the cause.
func (e *CallError) Unwrap() error { return e.Err }
