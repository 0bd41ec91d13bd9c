package attempts

import (
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// This file translates between errors and events. What an error proves comes from package errortable.

// OfAnswer returns the event for the answer of a group. err is nil for a result.
func OfAnswer(err error) Event {
	if err == nil {
		return Answered
	}
	_, fromOperation := errors.AsType[*group.MachineError](err)
	keyHasIt := fromOperation && errortable.KeyOf(err) == errortable.Stored
	keyIsTaken := errortable.EarlierOf(err) == errortable.NeverApplied // ErrKeyReused, which every attempt gets
	if keyHasIt || keyIsTaken {
		return Answered
	}
	return AnsweredWithoutKey
}

// OfAttempt returns the event for an attempt that the leader has not answered. mayBeApplied says that it may have
// reached a log, and retry that another attempt can help.
func OfAttempt(err error, mayBeApplied, retry bool) Event {
	switch earlier := errortable.EarlierOf(err); {
	case earlier == errortable.NeverApplied: // ErrEnded
		return GroupEnded
	case earlier == errortable.Forgotten:
		return SessionExpired
	case mayBeApplied:
		return OfFailure(group.Unknown, retry)
	case errortable.Any(err, isUnreadable): // before it was proposed, so another build may accept it
		return Refused
	}
	return OfLookup(err, retry)
}

func isUnreadable(r *errortable.Row) bool { return r.Own == errortable.RejectsCall }

// OfLookup returns the event for a failure to find the group.
func OfLookup(err error, retry bool) Event {
	switch {
	case errortable.EarlierOf(err) == errortable.NotYetApplied:
		return GroupLingers
	case errors.Is(err, group.ErrNoGroup):
		return NoGroup
	}
	return OfPreparation(err, retry)
}

// OfPreparation returns the event for any other failure between two attempts, such as that of creating the group.
// Whatever that has done, it has not applied the command.
func OfPreparation(err error, retry bool) Event {
	if group.OutcomeOf(err) == group.Final {
		return OfFailure(group.Final, retry)
	}
	return OfFailure(group.NotProposed, retry)
}

// OfFailure returns the event for an attempt that has failed with an outcome of its own.
func OfFailure(outcome group.Outcome, retry bool) Event {
	switch {
	case outcome == group.Unknown && retry:
		return NoAnswer
	case outcome == group.Unknown:
		return Failed
	case retry:
		return RefusedForNow
	case outcome == group.Final:
		return RefusedForGood
	}
	return Refused
}

// Conclude ends the command, unless it is over, and returns what its caller is told. err is the error of the call. The
// outcome of an Answer is unknown only if it says so itself, as when a group has dropped a large result.
func (c *Command) Conclude(err error) group.Outcome {
	switch c.On(DeadlinePassed) {
	case Answer:
		if outcome := group.OutcomeOf(err); outcome != group.Unknown || !errortable.IsRefusal(err) {
			return outcome
		}
		return group.NotProposed // such as ErrTooManyMessages for a request that has not run
	case Final:
		return group.Final
	case NotProposed, HandBack:
		return group.NotProposed
	}
	return group.Unknown
}

// KeepsID reports whether the application may still repeat the command by its ID, after the call has failed with err.
// The caller must then keep the ID's slot in its session.
func (c *Command) KeepsID(err error) bool {
	return c.Doubtful() && errortable.EarlierOf(err) != errortable.Forgotten
}
