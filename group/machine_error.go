package group

import (
	"errors"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/history"
)

// identity is embedded under this name, so that it is no exported field.
type identity = errorid.Carrier

// MachineError is an error that an operation or a [Machine] returned. It is replicated like any result.
//
// errors.Is finds the errors that were registered with [Definition.Errors], and the errors of objects and tables such as [ErrDuplicate], however
// the operation has wrapped or joined them. A text that only quotes an error of this package does not match it.
type MachineError struct {
	Op   string // the operation's name, if there is one
	Text string // of the original error

	identity
	sentinel     error // the registered error that Text stands for
	keepsChanges bool  // the caller knows the operation as the command of a state machine
}

// Error returns the name of the operation and the text.
func (e *MachineError) Error() string {
	if e.Op == "" {
		return e.Text
	}
	return e.Op + ": " + e.Text
}

// Unwrap returns the error that was registered with [Definition.Errors], an error of objects such as [ErrPanicked], or nil.
func (e *MachineError) Unwrap() error {
	rows := errortable.Rows()
	for i := range rows {
		if r := &rows[i]; r.Matchable() && strings.HasSuffix(e.Text, r.Err.Error()) && e.has(r.Err) {
			return r.Err
		}
	}
	if e.sentinel != nil {
		return e.sentinel
	}
	if wrapped := errorid.Registered(e.identity); len(wrapped) > 0 {
		return wrapped[0]
	}
	return nil
}

// Is finds a registered error, or one of this package such as [ErrTooManyPending], wherever the operation has put it into its own.
func (e *MachineError) Is(target error) bool {
	if target == nil {
		return false
	}
	if target == history.ErrUnsettled || target == history.ErrAbsent {
		return e.isInterim(target)
	}
	return errors.Is(e.sentinel, target) || (isMatchable(target) && e.has(target)) || wrapsRegistered(e.identity, target)
}

// has reports whether the operation's error matched an error of this package. Answers from before release 5 have only their text.
func (e *MachineError) has(own error) bool {
	if id := errorid.In(e); id != "" {
		return id.Has(own)
	}
	return strings.Contains(e.Text, own.Error())
}

// isInterim recognizes an interim answer to a read of the past. A replica sends no identity until its fleet has left the cluster version of
// release 4 behind.
func (e *MachineError) isInterim(answer error) bool {
	if id := errorid.In(e); id != "" {
		return id.Has(answer)
	}
	return e.Text == answer.Error()
}

func wrapsRegistered(i identity, target error) bool {
	return slices.ContainsFunc(errorid.Registered(i), func(e error) bool { return errors.Is(e, target) })
}

// refusedByOperation is the cause of a [CallError] if the operation has returned an error that makes it one, such as [ErrInvalidArgument].
// It also matches the other errors that the operation has put into its own.
type refusedByOperation struct {
	error
	identity
}

func (e *refusedByOperation) Unwrap() error { return e.error }

func (e *refusedByOperation) Is(target error) bool {
	return (isMatchable(target) && errorid.In(e).Has(target)) || wrapsRegistered(e.identity, target)
}

// isMatchable reports whether target is one of the errors of this package that an operation can pass on.
func isMatchable(target error) bool {
	r := errortable.RowOf(target)
	return r != nil && r.Matchable()
}
