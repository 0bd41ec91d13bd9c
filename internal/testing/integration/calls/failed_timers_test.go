package calls_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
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

// allTries is longer than the tries of a timer take.
const allTries = 18 * time.Minute

// subscriptions is a fleet whose renewals fail until they are fixed.
type subscriptions struct {
	*fleettest.Fleet
	t          *testing.T
	typ        *group.Definition[int]
	fixed      atomic.Bool
	signUp     *group.Operation[int, signUp, group.None]
	renewals   *group.Operation0[int, int]
	registries []*prometheus.Registry
}

type signUp struct {
	Timers int
	Every  time.Duration
}

func newSubscriptions(t *testing.T, o group.OnDemand) *subscriptions {
	s := &subscriptions{t: t}
	s.typ = group.DefineObject("plan", func() *int { return new(int) }).OnDemand(o)
	renew := group.Command0(s.typ, "renew", func(n *int) (group.None, error) {
		if *n++; !s.fixed.Load() {
			return group.None{}, errors.New("no such plan")
		}
		return group.None{}, nil
	})
	s.signUp = group.CommandWithMeta(s.typ, "signUp", func(m group.Meta, _ *int, a signUp) (_ group.None, err error) {
		if a.Every != 0 {
			return group.None{}, renew.ScheduleEvery(m, "each", m.Now(), a.Every)
		}
		for i := range a.Timers {
			key := fmt.Sprint(m.Index, "-", i)
			err = errors.Join(err, renew.Schedule(m, key, m.Now().Add(10*time.Second)))
		}
		return group.None{}, err
	})
	s.renewals = group.Query0(s.typ, "renewals", func(n *int) (int, error) { return *n, nil })
	return s
}

func (s *subscriptions) start(nodes int) {
	configs := make([]fleet.Config, nodes)
	s.registries = nil
	for i := range configs {
		s.registries = append(s.registries, prometheus.NewRegistry())
		configs[i] = fleet.Config{Types: []group.Type{s.typ}, Registerer: s.registries[i]}
		configs[i].Defaults = group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}
	}
	s.Fleet = fleettest.StartWith(s.t, configs...)
}

func (s *subscriptions) add(name string, a signUp) {
	s.t.Helper()
	_, err := s.signUp.Call(s.t.Context(), s.Node(0), name, a)
	noErrors(s.t, err)
}

// useUpTries moves the clock past each pause of a timer.
func (s *subscriptions) useUpTries() {
	for pause := 10 * time.Second; pause < 2*allTries; pause += pause / 2 {
		s.Advance(pause)
		time.Sleep(3 * time.Second)
	}
}

// metric returns the sum over all nodes and labels.
func (s *subscriptions) metric(name string) int { return sumOfMetric(s.t, s.registries, name) }

func sumOfMetric(t *testing.T, registries []*prometheus.Registry, name string) (sum int) {
	for _, r := range registries {
		families, err := r.Gather()
		noErrors(t, err)
		for _, f := range families {
			for _, m := range f.Metric {
				if f.GetName() == name {
					sum += int(m.GetGauge().GetValue() + m.GetCounter().GetValue())
				}
			}
		}
	}
	return sum
}

// expect checks all that a node reports about failing and failed timers.
func (s *subscriptions) expect(when string, node, failing, failed int) {
	s.t.Helper()
	n := s.Node(node)
	list, err := n.FailingTimers(s.t.Context(), "", "", 0)
	status, statusErr := n.Status(s.t.Context())
	noErrors(s.t, err, statusErr)
	if list.Failing != failing || list.Failed != failed || len(list.Unanswered) > 0 {
		s.t.Fatalf("%s: %+v, want %d failing and %d failed timers", when, list, failing, failed)
	}
	for kind, want := range map[string]int{"failing": failing, "failed": failed} {
		p, reported := testbed.ProblemOf(status, "timer_"+kind)
		if reported != (want > 0) || reported && !strings.Contains(p.Reason, "no such plan") {
			s.t.Errorf("%s: %d timers are %s, and the problems are %+v", when, want, kind, status.Problems)
		}
		if got := s.metric("raftfleet_timers_" + kind); got != want {
			s.t.Errorf("%s: the metrics have %d %s timers, want %d", when, got, kind, want)
		}
	}
}

// retry fixes the bug, and checks that an object then has a number of renewals.
func (s *subscriptions) retry(timers int, name string, renewals int) {
	s.t.Helper()
	s.fixed.Store(true)
	retried, err := s.Node(0).RetryTimers(s.t.Context(), view.FailingTimerFilter{})
	time.Sleep(5 * time.Second)
	got, queryErr := s.renewals.Call(s.t.Context(), s.Node(0), name)
	noErrors(s.t, err, queryErr)
	if retried != timers || got != renewals {
		s.t.Errorf("%d timers are retried and %s has %d renewals, want %d and %d", retried, name, got, timers, renewals)
	}
	s.expect("after the retry", 0, 0, 0)
}

func TestHazard481_AFailedTimerIsKeptAndReported(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{})
		s.start(4)
		for i := range 6 {
			s.add(fmt.Sprint("plan/", i), signUp{Timers: 2})
		}
		time.Sleep(15 * time.Second)
		s.expect("after three errors", 0, 0, 0)
		time.Sleep(45 * time.Second)
		s.expect("after six errors", 0, 12, 0)
		s.useUpTries()
		time.Sleep(10 * time.Second)
		if g, err := s.Node(0).GroupStatus(t.Context(), "plan/0"); !g.Unloaded || g.Pending.FailedTimers != 2 {
			t.Fatalf("the object is %+v, %v; want it unloaded with its failed timers", g, err)
		}
		s.expect("while unloaded", 0, 0, 12)
		pending, err := s.Node(0).Timers(t.Context(), view.TimerQuery{Group: "plan/0"})
		failed, failedErr := s.Node(0).Timers(t.Context(), view.TimerQuery{Group: "plan/0", Failed: true})
		noErrors(t, err, failedErr)
		if len(pending.Timers) != 0 || len(failed.Timers) != 2 || failed.Timers[0].Failure.Count != 11 {
			t.Errorf("pending: %+v, failed: %+v", pending, failed)
		}

		time.Sleep(10 * time.Second)
		s.Stop(1)
		time.Sleep(10 * time.Second)
		s.expect("without a node", 0, 0, 12)
		s.Stop(0, 2, 3)
		s.Start(0, 1, 2, 3)
		time.Sleep(30 * time.Second)
		s.expect("after a restart", 1, 0, 12)
		for node := range 4 { // as in the deploy of a fix
			s.Stop(node)
			s.Start(node)
			time.Sleep(30 * time.Second)
			s.expect(fmt.Sprint("after a restart of node ", node), node, 0, 12)
		}
		for _, node := range []string{"n0", "n1", "n2", "n3"} { // each replica moves
			noErrors(t, s.Node(0).Drain(t.Context(), node))
			time.Sleep(30 * time.Second)
			noErrors(t, s.Node(0).Undrain(t.Context(), node))
			s.expect("after a drain of "+node, 0, 0, 12)
		}

		backup, _ := testbed.BackUp(t, s.Node(0), view.BackupOptions{})
		s.Stop(0, 1, 2, 3)
		s.start(3)
		testbed.Restored(t, s.Node(0), view.RestoreOptions{}, backup)
		time.Sleep(30 * time.Second)
		s.expect("after a restore", 0, 0, 12)
		s.retry(12, "plan/5", 2)
	})
}

func TestARewindPutsFailedTimersBack(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{})
		s.typ.KeepHistory(24 * time.Hour)
		s.start(1)
		s.add("plan/0", signUp{Timers: 1})
		time.Sleep(time.Second)
		wasPending := s.Now()
		s.useUpTries()
		hadFailed := s.Now()
		time.Sleep(time.Second)
		s.add("plan/0", signUp{Timers: 1})
		rewind := func(to time.Time) {
			testbed.Rewind(t, s.Node(0), view.RewindOptions{Name: "plan/0", To: to})
			time.Sleep(5 * time.Second)
		}

		rewind(wasPending)
		s.expect("after a rewind to before its first try", 0, 0, 0)
		rewind(hadFailed)
		s.expect("after a rewind to its failure", 0, 0, 1)
		s.retry(1, "plan/0", 1)
		rewind(hadFailed)
		s.expect("after a rewind past its success", 0, 0, 0)
	})
}

func TestARecurringTimerIsReportedUntilItSucceeds(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{})
		s.start(1)
		s.add("plan/often", signUp{Every: time.Second})
		s.add("plan/daily", signUp{Every: 24 * time.Hour})
		s.useUpTries()
		s.expect("between two runs", 0, 2, 0)
		s.retry(2, "plan/daily", 1)
	})
}

func TestHazard481_ALostTimerRaisesAnEvent(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{RemoveAfter: 24 * time.Hour})
		s.start(1)
		s.add("plan/0", signUp{Timers: 10_001})
		expectLoss := func(events, timers int, why string) {
			t.Helper()
			all, counted := testbed.EventsOf(t, s.Nodes(), "timer_lost"), s.metric("raftfleet_timers_lost_total")
			if len(all) != events || counted != timers || !strings.Contains(all[events-1].Detail, why) {
				t.Errorf("%d timers are lost with the events %+v, want %d", counted, all, timers)
			}
		}
		s.useUpTries()
		s.expect("at the limit", 0, 0, 10_000)
		expectLoss(1, 1, "no room")
		s.Advance(31 * time.Hour)
		time.Sleep(30 * time.Second)
		s.expect("after its end", 0, 0, 0)
		expectLoss(2, 10_001, "RemoveAfter")
	})
}

func TestHazard481_AListWithoutSomeObjectsSaysSo(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{})
		s.start(3)
		n, ctx := s.Node(0), t.Context()
		noErrors(t, n.AddConsensusGroup(ctx, "plan/alone", 1, s.typ))
		s.add("plan/alone", signUp{Timers: 1})
		s.add("plan/safe", signUp{Timers: 1})
		s.useUpTries()
		host := s.Leader("plan/alone")
		n, down := s.Node((host+1)%3), []string{s.Node(host).Name()}
		s.Stop(host)
		time.Sleep(10 * time.Second)

		timers, err := n.FailingTimers(ctx, "", "", 0)
		effects, effectsErr := n.Effects(ctx, view.EffectFilter{}, 0)
		otherType, typeErr := n.FailingTimers(ctx, "other", "", 0)
		noErrors(t, err, effectsErr, typeErr)
		if timers.Failed != 1 || !slices.Equal(timers.Unanswered, down) || !slices.Equal(effects.Unanswered, down) {
			t.Errorf("timers: %+v, effects: %+v; want them to name %s", timers, effects, down)
		}
		if len(otherType.Unanswered) > 0 {
			t.Errorf("no object of another type is missing, but the list is %+v", otherType)
		}
		s.fixed.Store(true)
		if retried, err := n.RetryTimers(ctx, view.FailingTimerFilter{}); retried != 1 || err == nil {
			t.Errorf("%d timers are retried with the error %v, want 1 and an error", retried, err)
		}
		if _, err := n.RetryTimers(ctx, view.FailingTimerFilter{Group: "plan/alone"}); err == nil {
			t.Error("the retry of an object that is down succeeds")
		}
		noErrors(t, errorIn(n.RetryTimers(ctx, view.FailingTimerFilter{Group: "plan/safe"})))
		if _, err := n.RetryEffects(ctx, view.EffectFilter{}); err == nil || !strings.Contains(err.Error(), down[0]) {
			t.Errorf("the retry of all effects returns %v, want an error that names %s", err, down[0])
		}
		noErrors(t, errorIn(n.RetryEffects(ctx, view.EffectFilter{Type: "other"})))

		s.Start(host)
		time.Sleep(30 * time.Second)
		s.retry(1, "plan/alone", 1)
	})
}

func TestAStartLoadsNoObjectForItsFailedTimers(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{})
		s.start(3)
		const objects = 6
		for i := range objects {
			s.add(fmt.Sprint("plan/", i), signUp{Timers: 1})
		}
		s.useUpTries()
		restart := func(failed int, nodes ...int) {
			t.Helper()
			time.Sleep(30 * time.Second)
			s.Stop(nodes...)
			s.Start(nodes...)
			for i := range objects {
				g, err := s.Node(nodes[0]).GroupStatus(t.Context(), fmt.Sprint("plan/", i))
				if !g.Unloaded {
					t.Fatalf("after a restart of %v, the object is %+v, %v", nodes, g, err)
				}
			}
			time.Sleep(30 * time.Second)
			s.expect(fmt.Sprint("after a restart of ", nodes), nodes[0], 0, failed)
		}
		for node := range 3 {
			restart(objects, node)
		}
		restart(objects, 0, 1, 2)

		s.Stop(2) // it misses the retry, so its summaries become wrong
		time.Sleep(10 * time.Second)
		s.fixed.Store(true)
		noErrors(t, errorIn(s.Node(0).RetryTimers(t.Context(), view.FailingTimerFilter{})))
		time.Sleep(30 * time.Second)
		s.Start(2)
		time.Sleep(30 * time.Second)
		s.expect("after a node has missed the retry", 2, 0, 0)
		restart(0, 0, 1, 2)
	})
}

func TestManyLostTimersRaiseFewEvents(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		s := newSubscriptions(t, group.OnDemand{RemoveAfter: 24 * time.Hour})
		s.start(1)
		const objects = 50
		for i := range objects {
			s.add(fmt.Sprint("plan/", i), signUp{Timers: 2})
		}
		s.useUpTries()
		s.Advance(31 * time.Hour)
		time.Sleep(2 * time.Minute)
		all, counted := testbed.EventsOf(t, s.Nodes(), "timer_lost"), s.metric("raftfleet_timers_lost_total")
		if counted != 2*objects || len(all) != 21 || !strings.Contains(all[20].Detail, "60 more timers") {
			t.Errorf("%d timers are lost with the events %+v", counted, all)
		}
	})
}
