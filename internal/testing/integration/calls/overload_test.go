package calls_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/quota"
)

// busyCounter is an object whose command work takes the given time.
func busyCounter() (*group.Definition[int], *group.Operation[int, time.Duration, int]) {
	d := group.DefineObject("busy", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	return d, group.Command(d, "work", func(n *int, takes time.Duration) (int, error) {
		time.Sleep(takes)
		*n++
		return *n, nil
	})
}

func TestACommandIsNotProposedAfterItsDeadline(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		d, work := busyCounter()
		f := fleettest.Start(t, 3, d)
		for _, n := range f.Nodes() {
			if _, err := work.Call(t.Context(), n, "a", 0); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second) // all nodes learn that the others know timeouts
		slow := make(chan error)
		go func() {
			_, err := work.Call(t.Context(), f.Node(f.Leader("a")), "a", 1500*time.Millisecond)
			slow <- err
		}()
		time.Sleep(100 * time.Millisecond)
		for i, n := range f.Nodes() {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			_, err := work.Call(ctx, n, "a", 0)
			if cancel(); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("node %d: %v", i, err)
			}
		}
		if err := <-slow; err != nil {
			t.Fatal(err)
		}
		if got, err := work.Call(t.Context(), f.Node(0), "a", 0); err != nil || got != 5 {
			t.Errorf("%d commands were applied, want 5: %v", got, err)
		}
	})
}

func TestCallsWithoutALeaderYieldOnlyWhileRoomIsScarce(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		d, work := busyCounter()
		count := group.Query0(d, "count", func(n *int) (int, error) { return *n, nil })
		f := fleettest.Start(t, 3, d)
		crowded := true
		ctx := quota.WithCrowding(t.Context(), quota.Crowding{Crowded: func() bool { return crowded }})
		for _, through := range []context.Context{t.Context(), ctx} {
			if _, err := work.Call(through, f.Node(0), "a", 0); err != nil {
				t.Fatal(err)
			}
		}
		f.Stop(1, 2)
		time.Sleep(10 * time.Second)
		for _, crowded = range []bool{true, false} {
			_, commandErr := work.Call(ctx, f.Node(0), "a", 0)
			_, queryErr := count.Call(ctx, f.Node(0), "a")
			for _, err := range []error{commandErr, queryErr} {
				if errors.Is(err, context.DeadlineExceeded) == crowded || crowded && (!errors.Is(err, group.ErrOverloaded) || group.OutcomeOf(err) != group.NotProposed) {
					t.Errorf("crowded %v: %v", crowded, err)
				}
			}
		}
	})
}

func TestSlowCommandsDoNotShareOneLongEntry(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		d, work := busyCounter()
		node := fleettest.Start(t, 1, d).Node(0)
		if _, err := work.Call(t.Context(), node, "a", 0); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		answered := 0
		for _, r := range work.CallAll(ctx, node, "a", slices.Repeat([]time.Duration{20 * time.Millisecond}, 200)) {
			if r.Err == nil {
				answered++
			}
		}
		applied, err := work.Call(t.Context(), node, "a", 0)
		if err != nil || answered < 20 || applied > answered+10 {
			t.Errorf("%d commands were answered in time, and %d applied: %v", answered, applied, err)
		}
	})
}
