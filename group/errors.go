package group

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// Errors of calls. They are usually wrapped in a [CallError].
var (
	// ErrNoGroup means that no group has the name.
	ErrNoGroup = errors.New("no such group: check its name, or add it first")
	// ErrNoMember means that this node has no replica of the group, and the call asked for one with [Local].
	ErrNoMember = errors.New("this node hosts no member of the group")
	// ErrMemberFailed means that the replica stopped because its machine panicked or killed the process, or its data is damaged.
	ErrMemberFailed = errors.New("the member has failed: see its reason in the status, fix the cause and restart its node")
	// ErrOverloaded means that a queue is full.
	ErrOverloaded = errors.New("too many calls are waiting: try again later, with fewer calls at once")
	// ErrCommandTooLarge means that a command exceeds [Config.MaxCommandBytes].
	ErrCommandTooLarge = errors.New("the command is too large: split it, or raise the limit")
	// ErrTooManySessions means that the group has [Config.MaxSessions] sessions and none has expired.
	ErrTooManySessions = errors.New("the group has too many sessions: call it from fewer nodes, or wait until idle sessions expire")
	// ErrSessionExpired means that the group no longer knows whether the command was applied: its session was idle for
	// [Config.SessionTTL], or its result was dropped. An earlier attempt may have been applied; this one was not.
	ErrSessionExpired = errors.New("the session of the command has expired: read the state to see whether it was applied, then send it as a new command")
	// ErrTooManyGroups means that a call would have created a group, and the fleet has [OnDemand].MaxGroups of the type.
	ErrTooManyGroups = errors.New("the fleet has too many groups of this type: remove some, or raise the type's limit")
	// ErrTooManyPending means that a command wants more timers or effects than its group can have.
	ErrTooManyPending = errors.New("the group has too many pending timers or effects: use more groups, or fewer timers in each")
	// ErrTooManyMessages means that a command sends a message, and its group's backlog is full; see [Operation.Send].
	ErrTooManyMessages = errors.New("too many messages are not delivered yet: send fewer, and see fleetctl doctor")
	// ErrKeyReused means that the group knows the key from another command or transaction; see [WithKey]. Nothing was applied.
	ErrKeyReused = errors.New("the key was used for another call: give each its own")
	// ErrTooManyKeys means that the group has as many keys as [Definition.KeepKeys] allows. Nothing was applied.
	ErrTooManyKeys = errors.New("the group has too many keys: wait until some expire, or raise the limit with KeepKeys")
	// ErrAborted means that a group of a transaction did not answer in time. Nothing was applied.
	ErrAborted = errors.New("the transaction was aborted: try it again")
	// ErrResultLost means that a command or transaction was applied, but its result is too large for a client or a [Reply], or cannot be encoded,
	// decoded or shown as JSON. Do not send it again. [OutcomeOf] reports Unknown, so that nobody takes it for a failure.
	ErrResultLost = errors.New("the command was applied, but its result cannot be delivered: read the state")

	// ErrUnknownType means that a node does not have the group's type in fleet.Config.Types.
	ErrUnknownType = errors.New("unknown type: add it to Config.Types on all nodes")
	// ErrWrongType means that the operation belongs to another type than the group.
	ErrWrongType = errors.New("the operation belongs to another type: check the group's name, or call an operation of the group's type")
	// ErrUnknownOperation means that the group's type has no such operation, or that a node runs an older release.
	ErrUnknownOperation = errors.New("unknown operation: run the same version of the program on all nodes")
	// ErrInvalidArgument means that an argument has the wrong form.
	ErrInvalidArgument = tables.ErrInvalid
	// ErrNoJSON means that [CallJSON] was used for a [RawType].
	ErrNoJSON = errors.New("the type has no JSON form: send bytes instead, or build the type with Define")
)

// Errors of objects, see [DefineObject]. They come in a [MachineError], as does [ErrTooManyPending] or [ErrTooManyMessages] if the
// command returns it. All these are refusals: the command has changed nothing, no key keeps the error, and a message or timer waits.
var (
	// ErrPanicked means that the command or query panicked. If it was the command of a state machine, the error is a [CallError] with the outcome
	// Unknown instead: the command is in the log, and all calls of the group fail like this until a build can apply it or an operator skips it.
	ErrPanicked = errors.New("the operation panicked: find its stack in the log of the node that ran it")
	// ErrStateTooLarge means that the command would make the object larger than [Definition.MaxStateBytes] allows, or that its result, rows, timers
	// and effects have more than 7 MiB. If such a command has changed rows, the error also matches [ErrTableLimit], and is an answer like that one.
	ErrStateTooLarge = errors.New("too large for an object: split it, raise MaxStateBytes, or use group.Define for large states")
	// ErrCannotEncode means that the state after the command, or its result, breaks the rules of [Define].
	ErrCannotEncode = errors.New("the command made a value that cannot be encoded: see group.Define")
	// ErrStateMismatch means that the stored state does not fit the type in the build that was asked. The text names the fields.
	ErrStateMismatch = tables.ErrMismatch
	// ErrTablesFull means that the tables of an object would exceed [Definition.MaxTableBytes]. Deletes still work. It also matches [ErrTableLimit].
	ErrTablesFull = tables.ErrFull
	// ErrNoMemory means that tables cannot grow, because the node of a member has passed its fleet.Config.MemberMemory. Deletes still work.
	ErrNoMemory = tables.ErrNoMemory
	// ErrNoSpace means that tables on disk cannot grow, because the volume of a member has less than 2 GiB free, and less than a quarter. Deletes still work.
	ErrNoSpace = tables.ErrNoSpace
	// ErrIndexNotReady means that an [Index] or a [GlobalIndex] is not built yet, is unique and has met duplicates, or has a part that is unavailable.
	ErrIndexNotReady = tables.ErrIndexNotReady
)

// Answers of the objects of a type that declares which commands create them. They come in a [MachineError].
var (
	// ErrNotFound means that no command has created the object, or that it has ended; see [Operation.Creates].
	ErrNotFound = errors.New("the object was not found: check its name, or create it first")
	// ErrExists means that a command declared with [Operation.CreatesNew] has found its object.
	ErrExists = errors.New("the object exists already: choose another name")
)

// Answers of tables and streams. If an operation returns one, errors.Is finds it in the caller's [MachineError].
var (
	// ErrDuplicate means that another row has the key, in a unique index or for [Rows.Insert]. The text names the table and the index.
	ErrDuplicate = tables.ErrDuplicate
	// ErrTableLimit means that a row, a key or an operation would exceed a limit, see [Table]. The text says which. No retry can succeed, unless the
	// error also matches [ErrTablesFull].
	ErrTableLimit = tables.ErrLimit
	// ErrTrimmed means that a stream no longer has the item that follows a [Position].
	ErrTrimmed = tables.ErrTrimmed
	// ErrStreamBroken means that a stream has no item at a [Position], or another one: its object has ended, or was set back by a restore or recovery.
	ErrStreamBroken = tables.ErrBroken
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
	case matchesAny(err, ErrOverloaded, ErrTooManySessions, ErrTooManyGroups, ErrTooManyKeys, ErrAborted):
		return NotProposed
	case matchesAny(err, ErrNoGroup, ErrNoMember, ErrUnknownOperation, ErrUnknownType, ErrWrongType, ErrNoJSON, ErrInvalidArgument, ErrCommandTooLarge, ErrKeyReused, ErrNoHistory):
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
		if inner, ok := errors.AsType[*CallError](e.Err); ok && e.advice() != "" { // such as the creation of the object
			cause = strings.Replace(cause, inner.advice(), "", 1)
		}
		b.WriteString(": " + cause)
	}
	return b.String() + e.advice()
}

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
