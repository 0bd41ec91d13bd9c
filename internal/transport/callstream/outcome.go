package callstream

import (
	"errors"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// Safeguard returns what keeps the attempts of a request from being applied twice, from the client's point of view.
func (q *Request) Safeguard() attempts.Safeguard {
	switch {
	case q.Verb == SessionCommand:
		return attempts.OwnID
	case q.Verb != Command:
		return attempts.Harmless
	case q.Options.Transaction || group.CommandID(q.Options.CommandID).IsZero():
		return attempts.Key
	}
	return attempts.GivenID
}

// Judge tells the state machine of a request what a node has answered, and returns the next step. If that is
// attempts.Unknown, it also removes everything from the answer that says otherwise.
func (a *Answer) Judge(q *Request, c *attempts.Command) attempts.Step {
	if !q.Proposed && a.Failure == nil { // the common case needs no look into a transaction's outcome
		return c.On(attempts.Answered)
	}
	outcome, err := a.failure(q.Options.Transaction)
	step := c.On(a.event(outcome, err))
	if step == attempts.Unknown {
		a.leaveOpen(err)
	}
	return step
}

// event returns what an answer means, given what failure has returned.
func (a *Answer) event(outcome typedef.Outcome, err error) attempts.Event {
	f := a.Failure
	switch {
	case outcome.IsKeyConflict(): // a node reports that for contended unique keys, without any entry in a log
		return attempts.AnsweredWithoutKey
	case f == nil || f.Machine:
		return attempts.OfAnswer(err)
	case f.Renew, errors.Is(err, errortable.ErrEndedWithoutID):
		return attempts.GroupEnded
	case f.Settled, attempts.OfAnswer(err) == attempts.Answered:
		return attempts.Answered
	}
	return attempts.OfFailure(f.Outcome, f.Retry)
}

// leaveOpen gives an answer with the error err an unknown outcome. Callers rely on an operation's error and on
// ErrAborted without asking for the outcome, so only their text and their less definite causes stay.
func (a *Answer) leaveOpen(err error) {
	if _, ran := errors.AsType[*group.MachineError](err); !ran && !errors.Is(err, group.ErrAborted) {
		a.Failure.Outcome = group.Unknown
		return
	}
	text := strings.ReplaceAll(err.Error(), group.ErrAborted.Error(), "a group did not answer")
	a.Body, a.Failure = nil, &Failure{
		Text:    "an earlier attempt has no answer and may still be applied; the last one has failed: " + quote.Short(text, maxText),
		Causes:  causesOf(err) &^ causesOf(errors.Join(group.ErrAborted, group.ErrNotFound)),
		Outcome: group.Unknown,
	}
}

// failure returns the error in an answer, or nil. If a step of a transaction has failed, it also returns the outcome.
func (a *Answer) failure(transaction bool) (typedef.Outcome, error) {
	if a.Failure != nil {
		return typedef.Outcome{}, a.Failure.Err()
	}
	if transaction {
		if o, malformed := typedef.OutcomeFormat.Decode(a.Body); malformed == nil && o.Failed {
			return o, errorid.Attach(&group.MachineError{Text: string(o.Failure)}, o.Identity())
		}
	}
	return typedef.Outcome{}, nil
}
