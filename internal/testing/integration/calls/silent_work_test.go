package calls_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// startUnloading starts a fleet that unloads idle groups soon. The result can read the metrics of all nodes.
func startUnloading(t *testing.T, nodes int, types ...group.Type) *subscriptions {
	s, configs := &subscriptions{t: t}, make([]fleet.Config, nodes)
	for i := range configs {
		s.registries = append(s.registries, prometheus.NewRegistry())
		configs[i] = fleet.Config{Types: types, Registerer: s.registries[i]}
		configs[i].Defaults = group.Config{SleepAfter: 100 * time.Millisecond, UnloadAfter: 100 * time.Millisecond}
	}
	s.Fleet = fleettest.StartWith(t, configs...)
	return s
}

func defineNumber(name string) *group.Definition[int] {
	return group.DefineObject(name, func() *int { return new(int) })
}

func TestARemovalFindsTheMessagesOfAnUnloadedGroup(t *testing.T) {
	t.Parallel()
	typ := defineNumber("sender")
	receive := group.Command0(typ, "receive", func(*int) (group.None, error) { return group.None{}, nil })
	send := group.Command0WithMeta(typ, "send", func(m group.Meta, _ *int) (group.None, error) {
		return group.None{}, receive.Send(m, "missing")
	})
	fleettest.Synctest(t, func(t *testing.T) {
		n, ctx := startUnloading(t, 3, typ).Node(0), t.Context()
		noErrors(t, n.AddConsensusGroup(ctx, "a", 3, typ))
		_, err := send.Call(ctx, n, "a")
		noErrors(t, err)
		if err := n.RemoveConsensusGroup(ctx, "a"); !errors.Is(err, fleet.ErrRefused) {
			t.Errorf("the removal returns %v, want a refusal", err)
		}
	})
}

func TestMessagesAndRepliesThatFailAreCounted(t *testing.T) {
	t.Parallel()
	typ, failure := defineNumber("peer").OnDemand(group.OnDemand{Replicas: 1}), errors.New("out of stock")
	order := group.Command(typ, "order", func(_ *int, _ int) (int, error) { return 0, failure })
	note := group.Command(typ, "note", func(_ *int, r group.Reply[int, int]) (group.None, error) {
		if r.Arg == 0 {
			return group.None{}, failure
		}
		return group.None{}, nil
	})
	send := group.Command0WithMeta(typ, "send", func(m group.Meta, _ *int) (group.None, error) {
		lost := errors.Join(order.Send(m, "b", 0), group.Ask(m, order, "b", 0, note))
		return group.None{}, errors.Join(lost, group.Ask(m, order, "b", 1, note))
	})
	fleettest.Synctest(t, func(t *testing.T) {
		f := startUnloading(t, 1, typ)
		_, err := send.Call(t.Context(), f.Node(0), "a")
		noErrors(t, err)
		time.Sleep(time.Minute)
		if got := f.metric("raftfleet_messages_failed_total"); got != 2 {
			t.Errorf("%d failures are counted, want those of one message and one reply", got)
		}
	})
}

// defineMailer returns a type and the command that starts its effect.
func defineMailer(mail func(context.Context) error) (group.Type, *group.Operation0[int, group.None]) {
	typ := defineNumber("mailer")
	action := group.Effect(typ, "mail", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		return mail(ctx)
	})
	return typ, group.Command0WithMeta(typ, "start", func(m group.Meta, _ *int) (group.None, error) {
		return group.None{}, action.Do(m, "welcome", 0)
	})
}

func TestTheAgeOfAnEffectOutlastsItsLeader(t *testing.T) {
	t.Parallel()
	typ, start := defineMailer(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	fleettest.Synctest(t, func(t *testing.T) {
		f := startUnloading(t, 1, typ)
		noErrors(t, f.Node(0).AddConsensusGroup(t.Context(), "a", 1, typ))
		_, err := start.Call(t.Context(), f.Node(0), "a")
		noErrors(t, err)
		f.Stop(0)
		time.Sleep(time.Hour)
		f.Start(0)
		time.Sleep(10 * time.Second)
		if age := f.metric("raftfleet_effects_oldest_age_seconds"); age < 3600 {
			t.Errorf("the effect is %d s old, want more than an hour", age)
		}
	})
}

func TestAPauseOfEffectsOutlastsAnArchiveAndARecovery(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	typ, start := defineMailer(func(ctx context.Context) error {
		if group.NameOf(ctx) == "copy" {
			attempts.Add(1)
			return nil
		}
		<-ctx.Done()
		return ctx.Err()
	})
	fleettest.Synctest(t, func(t *testing.T) {
		f, ctx := fleettest.Start(t, 3, typ), t.Context()
		n := f.Node(0)
		expect := func(when string, want int32) {
			t.Helper()
			time.Sleep(10 * time.Second)
			if got := attempts.Load(); got != want {
				t.Fatalf("%s: the copy has run its effect %d times, want %d", when, got, want)
			}
		}
		noErrors(t, n.AddConsensusGroup(ctx, "a", 2, typ))
		_, err := start.Call(ctx, n, "a")
		noErrors(t, err)
		backup, _ := backUp(t, n, view.BackupOptions{})
		only := view.Selection{Names: []string{"a"}}
		restored(t, n, view.RestoreOptions{Selection: only, As: "copy", PauseEffects: true}, backup)

		noErrors(t, n.RemoveConsensusGroup(ctx, "copy", fleet.Keep()))
		noErrors(t, n.AddConsensusGroup(ctx, "copy", 2, typ, fleet.Restore()))
		expect("after the archive", 0)

		f.Stop(f.Leader("copy"))
		time.Sleep(10 * time.Second)
		n = f.Nodes()[0]
		noErrors(t, n.Recover(ctx, "copy", "copy"))
		expect("after the recovery", 0)

		noErrors(t, n.ResumeEffects(ctx))
		expect("after the pause", 1)
	})
}

// A node that has just started does not know the fleet's time. The timer is overdue even by the object's last entry.
func TestAnOverdueTimerWaitsForTheClockOfANewNode(t *testing.T) {
	t.Parallel()
	typ := group.DefineObject("alarm", func() *time.Time { return new(time.Time) })
	ring := group.Command0WithMeta(typ, "ring", func(m group.Meta, rang *time.Time) (group.None, error) {
		*rang = m.Now()
		return group.None{}, nil
	})
	set := group.Command0WithMeta(typ, "set", func(m group.Meta, _ *time.Time) (group.None, error) {
		return group.None{}, ring.Schedule(m, "once", m.Now().Add(time.Hour))
	})
	rang := group.Query0(typ, "rang", func(rang *time.Time) (time.Time, error) { return *rang, nil })
	lacking := group.DefineObject("alarm", func() *time.Time { return new(time.Time) })
	touch := group.Command0(lacking, "touch", func(*time.Time) (group.None, error) { return group.None{}, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		f, ctx := fleettest.Start(t, 3, typ), t.Context()
		deploy := func(next group.Type) {
			for node := range 3 {
				f.Deploy(node, next)
			}
			time.Sleep(10 * time.Second)
		}
		noErrors(t, f.Node(0).AddConsensusGroup(ctx, "a", 3, typ))
		_, err := set.Call(ctx, f.Node(0), "a")
		noErrors(t, err)
		deploy(lacking)
		f.Advance(2 * time.Hour)
		_, err = touch.Call(ctx, f.Node(0), "a")
		noErrors(t, err)
		f.Advance(2 * time.Hour)
		fixed := f.Now()
		deploy(typ)
		if at, err := rang.Call(ctx, f.Node(0), "a"); err != nil || at.Before(fixed.Add(-time.Minute)) {
			t.Errorf("the timer has fired at %v, %v; want %v or later", at, err, fixed)
		}
	})
}

func TestARemovedConsumerIsReportedUntilItReturnsOrIsDropped(t *testing.T) {
	t.Parallel()
	define := func() (*group.Definition[int], *group.StreamOf[int]) {
		typ := defineNumber("payer")
		return typ, group.Stream[int](typ, "events")
	}
	with, events := define()
	group.Consume(events, "export", func(context.Context, group.Caller, string, []group.Item[int]) error { return nil })
	without, _ := define()
	dropped, events := define()
	events.DroppedConsumers("export")
	noStream := defineNumber("payer").DroppedTables("events")
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 1, with)
		time.Sleep(10 * time.Second)
		for i, step := range []struct {
			typ      group.Type
			reported bool
		}{
			{without, true}, {without, true}, {dropped, false}, {without, false},
			{with, false}, {without, true}, {with, false}, {noStream, false},
			{with, false}, {defineNumber("other"), false},
		} {
			f.Deploy(0, step.typ)
			time.Sleep(10 * time.Second)
			s, err := f.Node(0).Status(t.Context())
			noErrors(t, err)
			if _, reported := testbed.ProblemOf(s, "consumer_removed"); reported != step.reported || len(s.NewConsumers) > 0 {
				t.Fatalf("after deploy %d, the problems are %v and the new consumers %v", i, s.Problems, s.NewConsumers)
			}
		}
	})
}

func TestAPauseOfEffectsOutlastsABackup(t *testing.T) {
	t.Parallel()
	const copies = 18 // more than get a record of their own
	var providerWorks atomic.Bool
	var mailed sync.Map
	typ, start := defineMailer(func(ctx context.Context) error {
		if !providerWorks.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
		mailed.Store(group.NameOf(ctx), true)
		return nil
	})
	fleettest.Synctest(t, func(t *testing.T) {
		n, ctx := fleettest.Start(t, 1, typ).Node(0), t.Context()
		expect := func(when string, want int) {
			t.Helper()
			time.Sleep(10 * time.Second)
			var got []any
			for name := range mailed.Range {
				got = append(got, name)
			}
			if len(got) != want {
				t.Fatalf("%s: the effects of %v have run, want those of %d groups", when, got, want)
			}
		}
		restore := func(o view.RestoreOptions, backup []byte, paused int) {
			t.Helper()
			if done := restored(t, n, o, backup); done.StillPaused != paused {
				t.Errorf("the restore says that %d groups are still paused, want %d", done.StillPaused, paused)
			}
		}
		noErrors(t, n.AddConsensusGroup(ctx, "a", 1, typ))
		_, err := start.Call(ctx, n, "a")
		noErrors(t, err)
		backup, _ := backUp(t, n, view.BackupOptions{})
		for i := range copies {
			only := view.Selection{Names: []string{"a"}}
			restore(view.RestoreOptions{Selection: only, As: fmt.Sprint("copy", i), PauseEffects: true}, backup, 0)
		}
		backup, _ = backUp(t, n, view.BackupOptions{})

		providerWorks.Store(true)
		n = fleettest.Start(t, 1, typ).Node(0)
		restore(view.RestoreOptions{DryRun: true}, backup, copies)
		restore(view.RestoreOptions{}, backup, copies)
		expect("after the restore", 1)
		restore(view.RestoreOptions{}, backup, copies)
		expect("after its repetition", 1)
		testbed.AwaitProblem(t, n, "effects_paused")
		noErrors(t, n.ResumeEffects(ctx))
		expect("after the pause", 1+copies)

		mailed.Clear()
		n = fleettest.Start(t, 1, typ).Node(0)
		restore(view.RestoreOptions{PauseEffects: true}, backup, copies)
		backup, _ = backUp(t, n, view.BackupOptions{})
		n = fleettest.Start(t, 1, typ).Node(0)
		restore(view.RestoreOptions{}, backup, 1+copies)
		noErrors(t, n.AddConsensusGroup(ctx, "later", 1, typ))
		_, err = start.Call(ctx, n, "later")
		noErrors(t, err)
		expect("after the restore of a paused fleet", 0)
	})
}
