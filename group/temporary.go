package group

import (
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
)

// IsTemporary reports whether a call that returned err has applied nothing, and the same call can succeed later without a deploy. That is so if
// the group had no leader, or if something had no room for the call, such as a queue, a disk, or an object's tables, timers or messages. Retry
// such a call with backoff.
//
// It is false for nil, for the operation's own errors, and for errors that need a deploy, such as [ErrPanicked] and [ErrStateMismatch]. It is also
// false if the command may have been applied, see [OutcomeOf], and for every error that the command of a state machine has returned,
// because that command keeps its changes.
func IsTemporary(err error) bool {
	if matchesAny(err, lastingErrors...) {
		return false
	}
	if m, ok := errors.AsType[*MachineError](err); ok && OutcomeOf(err) == Final {
		if errorid.In(m).Unapplied() {
			return matchesAny(m, ErrTooManyPending, ErrTooManyMessages, ErrTooManyKeys, ErrTooManyGroups, ErrOverloaded) || lacksRoomInTables(m)
		}
		return !m.keepsChanges && lacksRoomInTables(m) // from a query, or from a leader of release 5
	}
	return OutcomeOf(err) == NotProposed
}

// lastingErrors need a deploy or a different call. They count even if an error also matches a temporary one.
var lastingErrors = []error{
	ErrPanicked, ErrStateMismatch, ErrStateTooLarge, ErrCannotEncode, ErrUnknownType, ErrUnknownOperation, ErrWrongType, ErrNoJSON,
	ErrInvalidArgument, ErrCommandTooLarge, ErrKeyReused, ErrNoGroup, ErrNoHistory, errorid.ErrLasting, context.Canceled,
}

func lacksRoomInTables(err error) bool {
	return matchesAny(err, ErrTablesFull, ErrNoMemory, ErrNoSpace, ErrIndexNotReady)
}

func matchesAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
