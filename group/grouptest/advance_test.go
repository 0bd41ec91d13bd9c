package grouptest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A relay schedules its next lap only when the effect of the last one has finished.
type relay struct {
	*group.Definition[int]
	start *group.Operation[int, time.Duration, group.None]
	laps  []string
	fails func() error
}

func newRelay() *relay {
	d := group.DefineObject("relay", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	r := &relay{Definition: d, fails: func() error { return nil }}
	var hour int
	run := group.Effect(d, "run", func(ctx context.Context, _ group.Caller, _ string, pause time.Duration) error {
		if err := r.fails(); err != nil {
			return err
		}
		r.laps = append(r.laps, fmt.Sprint(group.NameOf(ctx), hour))
		return r.start.Finish(pause)
	})
	lap := group.CommandWithMeta(d, "lap", func(m group.Meta, _ *int, pause time.Duration) (group.None, error) {
		hour = m.Now().Hour()
		return group.None{}, run.Do(m, "", pause)
	})
	r.start = group.CommandWithMeta(d, "start", func(m group.Meta, _ *int, pause time.Duration) (group.None, error) {
		return group.None{}, lap.Schedule(m, "", m.Now().Add(pause), pause)
	})
	return r
}

func (r *relay) begin(t *testing.T, c group.Caller, name string, pause time.Duration) {
	t.Helper()
	if _, err := r.start.Call(t.Context(), c, name, pause); err != nil {
		t.Fatal(err)
	}
}

func TestEffectsRunBetweenTheTimersOfAllGroups(t *testing.T) {
	r := newRelay()
	f := NewFleet(t, r)
	r.begin(t, f, "a", 5*time.Hour)
	r.begin(t, f, "b", 3*time.Hour)
	err := f.AdvanceWithEffects(t.Context(), 12*time.Hour)
	if got := strings.Join(r.laps, " "); err != nil || got != "b3 a5 b6 b9 a10 b12" || f.Now().Hour() != 12 {
		t.Errorf("at %v: %s, %v", f.Now(), got, err)
	}
}

func TestAFailedEffectRunsAgainAtTheNextStop(t *testing.T) {
	r, errDown, tries := newRelay(), errors.New("down"), 0
	r.fails = func() error { tries++; return errDown }
	g := New(t, r)
	r.begin(t, g, "a", time.Hour)
	if err := g.AdvanceWithEffects(t.Context(), 2*time.Hour); !errors.Is(err, errDown) || tries != 2 {
		t.Errorf("%d tries, %v; want one at the timer and one at the end", tries, err)
	}
	r.fails = func() error { return nil }
	if err := g.AdvanceWithEffects(t.Context(), time.Hour); err != nil || strings.Join(r.laps, " ") != "a1 a3" {
		t.Errorf("%v, %v", r.laps, err)
	}
}

func TestEffectsAndTimersThatAreDueAtOnceFollowEachOther(t *testing.T) {
	r := newRelay()
	ctx, cancel := context.WithCancel(t.Context())
	r.fails = func() error {
		if len(r.laps) == 5 {
			cancel()
		}
		return ctx.Err()
	}
	g := New(t, r)
	r.begin(t, g, "a", 0)
	if err := g.AdvanceWithEffects(ctx, 0); !errors.Is(err, context.Canceled) || len(r.laps) != 5 {
		t.Errorf("%v, %v", r.laps, err)
	}
}
