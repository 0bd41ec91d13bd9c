package client_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestASilentParticipantAbortsATransactionOnce(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	t.Run("two objects", func(t *testing.T) { abortsOnce(t, 2) })
	t.Run("three objects", func(t *testing.T) { abortsOnce(t, 3) })
}

// abortsOnce lets the second object of a transaction hang.
func abortsOnce(t *testing.T, objects int) {
	var begun atomic.Int32
	d, silence := group.DefineObject("silent", func() *int { return new(int) }), make(chan struct{})
	begin := group.Command0(d, "begin", func(*int) (int, error) { return int(begun.Add(1)), nil })
	hang := group.Command0(d, "hang", func(*int) (int, error) { <-silence; return 0, nil })
	read := group.Query0(d, "read", func(n *int) (int, error) { return *n, nil })
	f, ctx := start(t, 1, func(c *fleet.Config) { c.Types = append(c.Types, d) }), t.Context()
	defer close(silence)
	c := connect(t, adminToken, addresses(f)...)
	for _, name := range []string{"a", "b", "c"} {
		if err := f.Node(0).AddConsensusGroup(ctx, name, 1, d); err != nil {
			t.Fatal(err)
		}
	}
	is(t, 1)(begin.Call(ctx, c, "a"))
	steps := []group.Step{begin.On("a"), hang.On("b"), read.On("c")}
	fails(t, group.Transact(ctx, c, steps[:objects]...), group.ErrAborted, group.NotProposed)
	is(t, 3)(begin.Call(ctx, c, "a"))
}

func TestARefusalAfterALostAttemptIsUnknown(t *testing.T) {
	d, ran := group.DefineObject("wallet", func() *int { return new(int) }).OnDemand(group.OnDemand{}), make(chan struct{}, 100)
	full := group.Command0(d, "full", func(*int) (int, error) { ran <- struct{}{}; return 0, group.ErrTooManyPending })
	f, ctx := start(t, 2, func(c *fleet.Config) { c.Types = []group.Type{d} }), t.Context()
	c := newLossy(t, f)
	for _, call := range []func() (int, error){
		func() (int, error) { return full.Call(ctx, c, "a", group.WithKey("k")) },
		func() (int, error) { return 0, group.Transact(ctx, c, full.On("a")) },
	} {
		if _, err := call(); !errors.Is(err, group.ErrTooManyPending) || group.OutcomeOf(err) == group.Unknown {
			t.Fatalf("with one attempt: %v", err)
		}
		for len(ran) > 0 {
			<-ran
		}
		_, err := loseAnswer(c, call, func() { <-ran })
		if failure := fails(t, err, group.ErrTooManyPending, group.Unknown); !failure.CommandID.IsZero() {
			t.Errorf("the id of one attempt would not cover the others: %v", err)
		}
	}
}

// The session stores the rejection, so it also holds for the attempt whose answer was lost.
func TestARejectionAfterALostAttemptIsFinal(t *testing.T) {
	d := group.DefineObject("wallet", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	ran := make(chan struct{}, 100)
	touch := group.Command0(d, "touch", func(*int) (int, error) { return 0, nil })
	reject := group.Command0(d, "reject", func(*int) (int, error) {
		ran <- struct{}{}
		return 0, group.ErrInvalidArgument
	})
	c := newLossy(t, start(t, 2, func(c *fleet.Config) { c.Types = []group.Type{d} }))
	is(t, 0)(touch.Call(t.Context(), c, "a"))
	_, err := loseAnswer(c, func() (int, error) { return reject.Call(t.Context(), c, "a") }, func() { <-ran })
	fails(t, err, group.ErrInvalidArgument, group.Final)
}

func TestAResultThatIsTooLargeIsNoFailure(t *testing.T) {
	d := group.Define("large", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	grow := group.Command0(d, "grow", func(n *int) ([]byte, error) { *n++; return make([]byte, 64<<20+1), nil })
	count := group.Query0(d, "count", func(n *int) (int, error) { return *n, nil })
	f := start(t, 1, func(c *fleet.Config) { c.Types = append(c.Types, d) })
	c := connect(t, adminToken, addresses(f)...)
	_, err := grow.Call(t.Context(), c, "a")
	if errors.Is(err, group.ErrSessionExpired) { // the first attempt was too slow, and no session keeps such a result for the second
		fails(t, err, group.ErrSessionExpired, group.Unknown)
	} else {
		fails(t, err, group.ErrResultLost, group.Unknown)
	}
	is(t, 1)(count.Call(t.Context(), c, "a"))
}
