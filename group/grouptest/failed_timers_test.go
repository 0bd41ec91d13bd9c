package grouptest_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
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

// outputKeeper is a test that keeps its output.
type outputKeeper struct {
	testing.TB
	output strings.Builder
}

func (k *outputKeeper) Output() io.Writer { return &k.output }

func TestLostTimersAreLogged(t *testing.T) {
	const room = 10_000
	plans := group.DefineObject("plan", func() *int { return new(int) }).
		OnDemand(group.OnDemand{RemoveAfter: 24 * time.Hour})
	renew := group.Command0(plans, "renew", func(*int) (int, error) { return 0, errors.New("no such plan") })
	begin := group.Command0WithMeta(plans, "begin", func(m group.Meta, _ *int) (_ int, err error) {
		for i := range room + 1 {
			err = errors.Join(err, renew.Schedule(m, fmt.Sprint(i), m.Now()))
		}
		return 0, err
	})
	log := &outputKeeper{TB: t}
	g := grouptest.New(log, plans)
	if _, err := begin.Call(t.Context(), g, "p"); err != nil {
		t.Fatal(err)
	}
	g.Advance(time.Hour)
	g.Advance(48 * time.Hour)
	for why, want := range map[string]int{"no room": 1, "RemoveAfter": room} {
		if got := strings.Count(log.output.String(), why); got != want {
			t.Errorf("the log says %q %d times, want %d", why, got, want)
		}
	}
}
