package callstream

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// ErrForbidden is client.ErrForbidden.
var ErrForbidden = errortable.ErrForbidden

// causes are the errors that errors.Is finds on the client's side. The position of each is part of the protocol: only append.
var causes = [...]error{
	ErrForbidden, context.DeadlineExceeded,
	group.ErrNoGroup, group.ErrNoMember, group.ErrMemberFailed, group.ErrOverloaded, group.ErrCommandTooLarge, group.ErrTooManySessions,
	group.ErrSessionExpired, group.ErrTooManyGroups, group.ErrTooManyPending, group.ErrUnknownType, group.ErrWrongType,
	group.ErrUnknownOperation, group.ErrInvalidArgument, group.ErrNoJSON, group.ErrPanicked, group.ErrStateTooLarge, group.ErrCannotEncode,
	group.ErrStateMismatch, group.ErrTooManyMessages, group.ErrKeyReused, group.ErrTooManyKeys, group.ErrAborted, group.ErrResultLost,
	group.ErrTableLimit, group.ErrNoMemory, group.ErrIndexNotReady, group.ErrDuplicate, group.ErrTrimmed, group.ErrStreamBroken, group.ErrNoSpace,
	group.ErrTablesFull, group.ErrNoHistory, group.ErrNotFound, group.ErrExists,
	errortable.ErrEndedWithoutID, errortable.ErrRefused, errortable.ErrGroupExists, errortable.ErrNoArchive,
	errortable.ErrNoNode,
}

// maxText limits the text of an error that is not a machine's. It may repeat what the client has sent.
const maxText = 2000

// Failure is the error of a request.
type Failure struct {
	Text    string
	Causes  uint64 // a bit for each of causes
	Outcome group.Outcome
	// Group and CommandID are those of a group.CallError. In a transaction, Group is the one that has failed.
	Group     string
	CommandID group.CommandID
	// Machine says that it is a group.MachineError. Op is the name of its operation.
	Machine bool
	Op      string
	// Retry says that another attempt can help, best at another node.
	Retry bool
	// Renew says that no attempt of a SessionCommand was or will be applied, and that it needs another session.
	Renew bool
	// Identity is that of an operation's error. It follows all other fields of an Answer.
	Identity errorid.ID
	// Settled says that the Outcome also holds for the earlier attempts of a request with Proposed, because they share its
	// ID.
	Settled bool
}

func (f *Failure) fields(c *coder) {
	c.text(&f.Text)
	number(c, &f.Causes)
	number(c, &f.Outcome)
	number(c, &f.CommandID.Session)
	number(c, &f.CommandID.Sequence)
	c.flag(&f.Machine)
	c.text(&f.Op)
	c.flag(&f.Retry)
	c.flag(&f.Renew)
	c.text(&f.Group)
}

// FailureOf describes the error of a call. Of a group.CallError it keeps the cause: the client makes one of its own.
func FailureOf(err error) *Failure {
	if m, ok := errors.AsType[*group.MachineError](err); ok {
		return &Failure{Machine: true, Op: m.Op, Text: m.Text, Outcome: group.Final, Identity: errorid.In(m)}
	}
	f := &Failure{Outcome: group.OutcomeOf(err), Identity: errorid.In(err)}
	if call, ok := errors.AsType[*group.CallError](err); ok && call.Err != nil {
		f.Group, f.CommandID, err = quote.Short(call.Group, maxText), call.CommandID, call.Err
	}
	f.Text = quote.Short(err.Error(), maxText)
	f.Causes = causesOf(err)
	return f
}

func causesOf(err error) (bits uint64) {
	for i, cause := range causes {
		if errors.Is(err, cause) {
			bits |= 1 << i
		}
	}
	return bits
}

// Refusal describes an error with which a node answers a request before it has called a group.
func Refusal(outcome group.Outcome, err error) *Failure {
	return FailureOf(&group.CallError{Outcome: outcome, Err: err})
}

// Err returns a *group.MachineError, or an error that matches the causes.
func (f *Failure) Err() error {
	if f.Machine {
		return errorid.Attach(&group.MachineError{Op: f.Op, Text: f.Text}, f.Identity)
	}
	e := errorid.Attach(&remoteError{text: f.Text}, f.Identity)
	for i, cause := range causes {
		if f.Causes&(1<<i) != 0 {
			e.causes = append(e.causes, cause)
		}
	}
	return e
}

type remoteError struct {
	errorid.Carrier
	text   string
	causes []error
}

func (e *remoteError) Error() string   { return e.text }
func (e *remoteError) Unwrap() []error { return e.causes }
