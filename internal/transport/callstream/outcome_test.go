package callstream

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

func TestARefusalIsUnknownWhileAnEarlierAttemptHasNoAnswer(t *testing.T) {
	full := fmt.Sprintf("send: %v (order 7)", group.ErrTooManyMessages)
	uncreated := errorid.Attach(&group.MachineError{}, errorid.Of(&typedef.Uncreated{Err: group.ErrNotFound}))
	step := func(text string) Answer {
		return Answer{Body: typedef.OutcomeFormat.Append(nil, typedef.Outcome{Failed: true, Failure: []byte(text)})}
	}
	for name, c := range map[string]struct {
		answer       Answer
		doubts, full bool
	}{
		"aborted":         {Answer{Failure: Refusal(group.NotProposed, fmt.Errorf("b: %w", group.ErrAborted))}, true, false},
		"refused command": {Answer{Failure: FailureOf(&group.MachineError{Text: full})}, true, true},
		"not found":       {Answer{Failure: FailureOf(uncreated)}, true, false},
		"contended key":   {step(typedef.KeyConflict), true, false},
		"refused step":    {step(full), true, true},
		"error":           {Answer{Failure: FailureOf(&group.MachineError{Text: "too poor"})}, false, false},
		"error of a step": {step("too poor"), false, false},
		"results":         {Answer{Body: typedef.OutcomeFormat.Append(nil, typedef.Outcome{})}, false, false},
	} {
		q, a := Request{Verb: Command, Options: calloption.Options{Key: "k", Transaction: true}}, c.answer
		judge := func() {
			command := attempts.Begin(attempts.Plan{Safeguard: q.Safeguard(), Resumes: q.Proposed})
			a.Judge(&q, &command)
		}
		judge()
		if a.Failure != c.answer.Failure {
			t.Errorf("%s: the first attempt gets %+v", name, a.Failure)
		}
		q.Proposed = true
		judge()
		if (a.Failure != c.answer.Failure) != c.doubts {
			t.Errorf("%s: a later attempt gets %+v", name, a.Failure)
		} else if c.doubts {
			err := a.Failure.Err()
			if a.Failure.Outcome != group.Unknown || a.Failure.Machine || a.Failure.Retry || errors.Is(err, group.ErrTooManyMessages) != c.full ||
				errors.Is(err, group.ErrAborted) || errors.Is(err, group.ErrNotFound) || strings.Contains(err.Error(), "aborted") {
				t.Errorf("%s: %+v", name, a.Failure)
			}
		}
	}
}

func TestOnlyASettledFailureResolvesTheDoubtOfAnID(t *testing.T) {
	for name, c := range map[string]struct {
		failure Failure
		want    attempts.Step
	}{
		"a refusal before the router": {Failure{Outcome: group.NotProposed}, attempts.Unknown},
		"a wrong token":               {Failure{Outcome: group.Final}, attempts.Unknown},
		"a stored rejection":          {Failure{Outcome: group.Final, Settled: true}, attempts.Answer},
		"an end":                      {*Refusal(group.NotProposed, errortable.ErrEndedWithoutID), attempts.NotProposed},
	} {
		q := Request{Verb: Command, Proposed: true}
		q.Options.CommandID.Session = 1
		command, a := attempts.Begin(attempts.Plan{Safeguard: q.Safeguard()}), Answer{Failure: &c.failure}
		got := a.Judge(&q, &command)
		if got != c.want || (a.Failure.Outcome == group.Unknown) != (c.want == attempts.Unknown) {
			t.Errorf("%s: step %d and %+v, want step %d", name, got, a.Failure, c.want)
		}
	}
}

// Programs see the same of an error of the fleet, whether they call a node or a client.
func TestEveryPublicErrorReachesAClientUnchanged(t *testing.T) {
	seen := func(outcome group.Outcome, cause, target error) string {
		err := &group.CallError{Outcome: outcome, Err: cause}
		status, known := group.HTTPStatus(err)
		return fmt.Sprint(errors.Is(err, target), group.IsTemporary(err), status, known)
	}
	for _, row := range errortable.Rows() {
		inFleet := strings.HasPrefix(row.Name, "fleet.") && row.Origin == errortable.Fleet
		if !inFleet && !strings.HasPrefix(row.Name, "group.") {
			continue
		}
		for _, outcome := range []group.Outcome{group.Unknown, group.NotProposed, group.Final} {
			arrived := Refusal(outcome, row.Err).Err()
			if got, want := seen(outcome, arrived, row.Err), seen(outcome, row.Err, row.Err); got != want {
				t.Errorf("%s, %v: %s behind a client, and %s on a node; append it to causes", row.Name, outcome, got, want)
			}
		}
	}
}
