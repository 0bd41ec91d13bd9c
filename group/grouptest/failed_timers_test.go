package grouptest_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func TestFailedTimersStayUntilTheyAreRetriedReplacedOrCanceled(t *testing.T) {
	const timers = 2500 // more than one request retries
	broken, runs := true, 0
	plans := group.DefineObject("plan", func() *int { return new(int) })
	renew := group.Command0(plans, "renew", func(*int) (group.None, error) {
		if runs++; broken {
			return group.None{}, errors.New("no such plan")
		}
		return group.None{}, nil
	})
	begin := group.Command0WithMeta(plans, "begin", func(m group.Meta, _ *int) (_ group.None, err error) {
		for i := range timers {
			err = errors.Join(err, renew.Schedule(m, fmt.Sprint(i), m.Now()))
		}
		return group.None{}, err
	})
	change := group.Command0WithMeta(plans, "change", func(m group.Meta, _ *int) (int, error) {
		renew.Cancel(m, "0")
		err := renew.Schedule(m, "1", m.Now().Add(time.Hour))
		pending, listErr := renew.Timers(m)
		return len(pending), errors.Join(err, listErr)
	})
	g := grouptest.New(t, plans)
	if _, err := begin.Call(t.Context(), g, "p"); err != nil {
		t.Fatal(err)
	}
	g.Advance(24 * time.Hour)
	first := grouptest.FailedTimer{Operation: "renew", Key: "0", Error: "no such plan"}
	if failed := g.FailedTimers(); len(failed) != timers || !slices.Contains(failed, first) || runs != 11*timers {
		t.Fatalf("%d timers have failed after %d runs", len(failed), runs)
	}
	if pending, err := change.Call(t.Context(), g, "p"); pending != 1 || err != nil {
		t.Errorf("%d timers are pending, %v; want only the new one", pending, err)
	}
	broken, runs = false, 0
	retried := g.RetryTimers()
	g.Advance(0)
	if retried != timers-2 || runs != retried || len(g.FailedTimers()) != 0 {
		t.Errorf("%d timers are retried, %d have run, and %d are left", retried, runs, len(g.FailedTimers()))
	}
}
