package calls_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestOperatorsGetRidOfTheEffectsOfAGroupThatHasEnded(t *testing.T) {
	t.Parallel()
	type hook struct{ Calls int }
	typ := group.DefineObject("hook", func() *hook { return new(hook) })
	post := group.Effect(typ, "post", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		<-ctx.Done()
		return ctx.Err()
	}).Timeout(time.Millisecond)
	end := group.Command0WithMeta(typ, "end", func(m group.Meta, _ *hook) (group.None, error) {
		err := errors.Join(post.Do(m, "a", 0), post.Do(m, "b", 0), post.Do(m, "c", 0))
		group.End(m)
		return group.None{}, err
	})
	ctx, n := t.Context(), fleettest.Start(t, 3, typ).Node(0)
	if err := n.AddConsensusGroup(ctx, "g", 3, typ); err != nil {
		t.Fatal(err)
	}
	if _, err := end.Call(ctx, n, "g"); err != nil {
		t.Fatal(err)
	}
	await := func(total int) view.Effects {
		t.Helper()
		for {
			v, err := n.Effects(ctx, view.EffectFilter{Group: "g"}, 0)
			if err != nil {
				t.Fatal(err)
			}
			if v.Total == total && (total == 0 || v.Oldest[0].Ended && v.Oldest[0].Failures > 0) {
				return v
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	first := await(3).Oldest[0]
	if !strings.Contains(first.Error, "its timeout of 1ms is over") || first.Type != "hook" || first.Node == "" {
		t.Errorf("the oldest is %+v", first)
	}
	if _, err := n.CancelEffects(ctx, view.EffectFilter{Type: "hook"}); !errors.Is(err, group.ErrInvalidArgument) {
		t.Errorf("all of a type: %v", err)
	}
	if _, err := n.RetryEffects(ctx, view.EffectFilter{Group: "other"}); !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("of no group: %v", err)
	}
	if canceled, err := n.CancelEffects(ctx, view.EffectFilter{ID: first.ID}); canceled != 1 || err != nil {
		t.Errorf("%d are canceled: %v", canceled, err)
	}
	await(2)
	if err := n.RemoveConsensusGroup(ctx, "g"); err != nil {
		t.Fatal(err)
	}
	await(0)
	if err := n.RemoveConsensusGroup(ctx, "g"); !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("the second removal: %v", err)
	}
}

func TestMetricsShowEffectsThatHangAndTimersThatFail(t *testing.T) {
	t.Parallel()
	type job struct{ Calls int }
	typ := group.Define("job", func() *job { return new(job) })
	hang := group.Effect(typ, "hang", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		<-ctx.Done()
		return ctx.Err()
	})
	fail := group.Command(typ, "fail", func(*job, int) (group.None, error) { return group.None{}, errors.New("planted") })
	start := group.Command0WithMeta(typ, "start", func(m group.Meta, _ *job) (group.None, error) {
		return group.None{}, errors.Join(hang.Do(m, "a", 0), hang.Do(m, "b", 0), fail.Schedule(m, "t", m.Time, 0))
	})
	registry := prometheus.NewPedanticRegistry()
	n := fleettest.StartWith(t, fleet.Config{Types: []group.Type{typ}, Registerer: registry}).Node(0)
	if err := n.AddConsensusGroup(t.Context(), "g", 1, typ); err != nil {
		t.Fatal(err)
	}
	if _, err := start.Call(t.Context(), n, "g"); err != nil {
		t.Fatal(err)
	}
	for got := map[string]float64{}; got["raftfleet_effects_pending"] != 2 || got["raftfleet_effects_running"] != 2 ||
		got["raftfleet_effects_oldest_age_seconds"] == 0 || got["raftfleet_timer_failures_total"] != 1; time.Sleep(10 * time.Millisecond) {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			got[f.GetName()] = f.Metric[0].GetGauge().GetValue() + f.Metric[0].GetCounter().GetValue()
		}
	}
}
