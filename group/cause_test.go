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
		if got := d.sentinelOf(text); got != want || (Reply[int, int]{Error: text}).Is(poor) != (want == poor) {
			t.Errorf("%q stands for %v, want %v", text, got, want)
		}
	}
}
