package callstream

import (
	"errors"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
)

// Doubt turns an answer that says "nothing was applied" into an unknown outcome, if the request has a key and an earlier attempt has no answer. A
// key does not keep a refusal, so that attempt can still arrive and be applied. The node and the client both call it, since either may be of release 3.
func (a *Answer) Doubt(q *Request) {
	if !q.Proposed || q.Verb != Command || q.Options.Key == "" || !group.CommandID(q.Options.CommandID).IsZero() {
		return // the attempts share an id, and the session keeps whatever the first one got
	}
	refused := a.refusal(q.Options.Transaction)
	if refused == nil {
		return
	}
	text := strings.ReplaceAll(refused.Error(), group.ErrAborted.Error(), "a group did not answer")
	a.Body, a.Failure = nil, &Failure{
		Text:    "an earlier attempt has no answer and may still be applied; the last one has failed: " + quote.Short(text, maxText),
		Causes:  causesOf(refused) &^ causesOf(group.ErrAborted),
		Outcome: group.Unknown,
	}
}

// SpellOut adds the reason of a refusal to its text, if it is missing there and the client would otherwise take the refusal for an answer.
func (a *Answer) SpellOut(q *Request) {
	if q.ReadsIdentity {
		return
	}
	outcome, err := a.failure(q.Options.Transaction)
	ran, ok := errors.AsType[*group.MachineError](err)
	if !ok {
		return
	}
	reason := retryable.Reason(ran)
	if reason == nil || strings.Contains(ran.Text, reason.Error()) {
		return
	}
	text := reason.Error() + ": " + ran.Text // at the end, callers look for a registered error
	if a.Failure != nil {
		a.Failure.Text = text
		return
	}
	a.Body = typedef.OutcomeFormat.Append(nil, outcome.ForCaller(text, ""))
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

// refusal returns the refusal in an answer, if a caller would rely on it whatever the outcome of the call says.
func (a *Answer) refusal(transaction bool) error {
	_, err := a.failure(transaction)
	if _, ran := errors.AsType[*group.MachineError](err); ran && retryable.Is(err) || !ran && errors.Is(err, group.ErrAborted) {
		return err
	}
	return nil
}
