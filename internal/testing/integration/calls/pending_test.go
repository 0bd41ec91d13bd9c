package calls_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// Every node shows the timers and effects of a group that another node leads.
func TestGroupStatusShowsPending(t *testing.T) {
	t.Parallel()
	const many = 12
	type state struct{}
	reminders := group.Define("reminders", func() *state { return new(state) })
	mail := group.Effect(reminders, "mail", func(context.Context, group.Caller, string, int) error { return errors.New("no route to host") })
	remind := group.Command(reminders, "remind", func(*state, int) (group.None, error) { return group.None{}, nil })
	begin := group.CommandWithMeta(reminders, "begin", func(meta group.Meta, _ *state, at time.Time) (group.None, error) {
		var errs []error
		for i := range many {
			errs = append(errs, remind.Schedule(meta, fmt.Sprint(i), at.Add(-time.Duration(i)*time.Hour), i), mail.Do(meta, fmt.Sprint(i), i))
		}
		return group.None{}, errors.Join(errs...)
	})

	f := fleettest.Start(t, 3, reminders)
	ctx, at := withTime(t), time.Now().Add(1000*time.Hour).UTC()
	if err := f.Node(0).AddConsensusGroup(ctx, "g", 3, reminders); err != nil {
		t.Fatal(err)
	}
	if _, err := begin.Call(ctx, f.Node(0), "g", at); err != nil {
		t.Fatal(err)
	}
	for _, n := range f.Nodes() {
		var p *view.Pending
		eventually(t, "the effects have failed", func() bool {
			s, err := n.GroupStatus(ctx, "g")
			if err != nil {
				t.Fatal(err)
			}
			p = s.Pending
			return p != nil && len(p.OldestEffects) > 0 && p.OldestEffects[0].Failures > 0
		})
		if p.Timers != many || p.Effects != many || len(p.FirstTimers) != 10 || len(p.OldestEffects) != 10 {
			t.Errorf("node %s: %d timers, %d effects; it lists %d and %d", n.Name(), p.Timers, p.Effects, len(p.FirstTimers), len(p.OldestEffects))
		}
		if got, want := p.FirstTimers[0], (view.Timer{At: at.Add(-(many - 1) * time.Hour), Operation: "remind", Key: "11"}); got != want {
			t.Errorf("node %s: the first timer is %+v, want %+v", n.Name(), got, want)
		}
		if got := p.OldestEffects[0]; got.Action != "mail" || got.Key != "0" || got.ID == "" || got.Error != "no route to host" {
			t.Errorf("node %s: the oldest effect is %+v", n.Name(), got)
		}
	}
}

// When a node closes, the contexts of its effects end before it refuses their calls.
func TestEffectsEndWhenTheirNodeCloses(t *testing.T) {
	t.Parallel()
	counters := group.Define("counter", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	get := group.Query0(counters, "get", func(n *int) (int, error) { return *n, nil })
	started, failed := make(chan struct{}), make(chan error, 1)
	poll := group.Effect(counters, "poll", func(ctx context.Context, c group.Caller, _ string, _ int) error {
		close(started)
		for {
			if _, err := get.Call(context.WithoutCancel(ctx), c, "other"); err != nil {
				failed <- ctx.Err()
				return err
			}
		}
	})
	begin := group.Command0WithMeta(counters, "begin", func(m group.Meta, _ *int) (group.None, error) { return group.None{}, poll.Do(m, "", 0) })
	n := fleettest.Start(t, 1, counters).Node(0)
	if _, err := begin.Call(withTime(t), n, "g"); err != nil {
		t.Fatal(err)
	}
	<-started
	if err := n.Close(); err != nil {
		t.Error(err)
	}
	if err := <-failed; !errors.Is(err, context.Canceled) {
		t.Errorf("a call failed while the effect could still run: %v", err)
	}
}
