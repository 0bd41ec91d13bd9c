package callstream

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

func TestARefusalIsUnknownWhileAnEarlierAttemptHasNoAnswer(t *testing.T) {
	full := fmt.Sprintf("send: %v (order 7)", group.ErrTooManyMessages)
	step := func(text string) Answer {
		return Answer{Body: typedef.OutcomeFormat.Append(nil, typedef.Outcome{Failed: true, Failure: []byte(text)})}
	}
	for name, c := range map[string]struct {
		answer       Answer
		doubts, full bool
	}{
		"aborted":         {Answer{Failure: Refusal(group.NotProposed, fmt.Errorf("b: %w", group.ErrAborted))}, true, false},
		"refused command": {Answer{Failure: FailureOf(&group.MachineError{Text: full})}, true, true},
		"refused step":    {step(full), true, true},
		"error":           {Answer{Failure: FailureOf(&group.MachineError{Text: "too poor"})}, false, false},
		"error of a step": {step("too poor"), false, false},
		"results":         {Answer{Body: typedef.OutcomeFormat.Append(nil, typedef.Outcome{})}, false, false},
	} {
		q, a := Request{Verb: Command, Options: calloption.Options{Key: "k", Transaction: true}}, c.answer
		if a.Doubt(&q); a.Failure != c.answer.Failure {
			t.Errorf("%s: the first attempt gets %+v", name, a.Failure)
		}
		q.Proposed = true
		if a.Doubt(&q); (a.Failure != c.answer.Failure) != c.doubts {
			t.Errorf("%s: a later attempt gets %+v", name, a.Failure)
		} else if c.doubts {
			err := a.Failure.Err()
			if a.Failure.Outcome != group.Unknown || a.Failure.Machine || a.Failure.Retry || errors.Is(err, group.ErrTooManyMessages) != c.full ||
				errors.Is(err, group.ErrAborted) || strings.Contains(err.Error(), "aborted") {
				t.Errorf("%s: %+v", name, a.Failure)
			}
		}
	}
}

func TestAClientOfRelease4FindsTheReasonOfARefusalInItsText(t *testing.T) {
	behind := retryable.Errorf(group.ErrTooManyPending, "the consumers are behind")
	_, err := protocol.DecodeResult(protocol.EncodeAnswer(nil, behind, feature.Release5))
	for _, readsIdentity := range []bool{false, true} {
		a := Answer{Failure: FailureOf(err)}
		a.SpellOut(&Request{ReadsIdentity: readsIdentity})
		if byText := errors.Is(&group.MachineError{Text: a.Failure.Text}, group.ErrTooManyPending); byText == readsIdentity {
			t.Errorf("a client that reads identities (%t) gets %q", readsIdentity, a.Failure.Text)
		}
		if !errors.Is(a.Failure.Err(), group.ErrTooManyPending) {
			t.Errorf("%v does not match its reason", a.Failure.Err())
		}
	}
}
