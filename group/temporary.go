package group

import (
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// IsTemporary reports whether a call that returned err has applied nothing, and the same call can succeed later without a deploy. That is so if
// the group had no leader, or if something had no room for the call, such as a queue, a disk, or an object's tables, timers or messages. Retry
// such a call with backoff.
//
// It is false for nil, for the operation's own errors, and for errors that need a deploy, such as [ErrPanicked] and [ErrStateMismatch]. It is also
// false if the command may have been applied, see [OutcomeOf], and for every error that the command of a state machine has returned,
// because that command keeps its changes.
//
// For the error of an administrative method, such as Backup or TransferLeader of a node, it reports whether the fleet
// lacked a leader, a node or room for the request. Such a request may have been carried out in part or in full.
func IsTemporary(err error) bool {
	if errortable.Any(err, (*errortable.Row).Lasts) {
		return false
	}
	m, answered := errors.AsType[*MachineError](err)
	if _, called := errors.AsType[*CallError](err); !called && !answered {
		return OutcomeOf(err) == NotProposed || errortable.Any(err, (*errortable.Row).IsTemporary)
	}
	if !answered || OutcomeOf(err) != Final {
		return OutcomeOf(err) == NotProposed
	}
	unapplied := errorid.In(m).Unapplied() // queries lack that mark, and so do the commands of release 5
	return errortable.Any(m, func(r *errortable.Row) bool {
		changedNothing := unapplied || (r.Origin == errortable.Tables && !m.keepsChanges)
		return r.IsTemporary() && changedNothing
	})
}

func matchesAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
