// Package retryable tells a refusal from an answer.
//
// An answer is the result or the error of a command itself. A key keeps it, it uses up a message, and an error uses one of a timer's tries. A refusal
// says that there is no room now, or that this build cannot carry out the command. It has left nothing behind and does none of this, so the same
// command can succeed later.
//
// Only the command of an object can be refused after it has begun. That of a state machine keeps its changes, so whatever it returns is an answer.
package retryable

import (
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

var reasons = [...]error{
	group.ErrTooManyPending, group.ErrTooManyMessages, group.ErrTooManyKeys, group.ErrTooManyGroups, group.ErrOverloaded,
	group.ErrStateMismatch, group.ErrPanicked, group.ErrStateTooLarge, group.ErrCannotEncode,
	group.ErrTablesFull, group.ErrNoMemory, group.ErrIndexNotReady, group.ErrNoSpace,
}

// Is reports whether the error of an object's command is a refusal. If the error has arrived without its identity, as from release 4, this also
// holds for an answer that quotes a refusal.
func Is(err error) bool {
	if err == nil {
		return false
	}
	_, unreadable := errors.AsType[*typedef.Unreadable](err)
	return unreadable || Reason(err) != nil
}

// IsAnswer reports whether the error of an object's command is an answer, which an idempotency key stores. Besides
// refusals, that excludes the error of a command that has not run because its object does not exist.
func IsAnswer(err error) bool { return !Is(err) && !typedef.IsUncreated(err) }

// Reason returns the error of package group that makes an error a refusal, or nil.
func Reason(err error) error {
	if errors.Is(err, group.ErrStateTooLarge) && errors.Is(err, group.ErrTableLimit) && !errors.Is(err, group.ErrTablesFull) {
		return nil // a fixed limit of tables, which no later attempt can meet
	}
	for _, reason := range reasons {
		if errors.Is(err, reason) {
			return reason
		}
	}
	return nil
}
