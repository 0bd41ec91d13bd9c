package group

import (
	"errors"
	"testing"
)

func TestARegisteredErrorIsFoundAmongContextAndDetails(t *testing.T) {
	poor, closed := errors.New("poor"), errors.New("closed")
	d := Define("wallet", func() *int { return new(int) }).Errors(poor, closed)
	for text, want := range map[string]error{
		"poor": poor, "pay: poor": poor, "poor: need 5": poor, "pay: poor: need 5": poor, "closed: poor": poor, "too poor": nil, "poorly: need 5": nil,
	} {
		if got := d.sentinelOf(text); got != want {
			t.Errorf("%q stands for %v, want %v", text, got, want)
		}
	}
}

// All replicas of a state machine ask this, also those of release 3.
func TestAReplyMatchesErrorsAsInRelease3(t *testing.T) {
	for text, want := range map[string]bool{"poor": true, "pay: poor": true, "poor: need 5": false, "pay: poor: need 5": false, "too poor": false} {
		if got := (Reply[int, int]{Error: text}).Is(errors.New("poor")); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}
