package fleettest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestCallsWithoutAQuorumKeepNoMemberInMemory(t *testing.T) {
	inShop(t, func(s *shop) {
		s.callAll(s.add)
		time.Sleep(2 * time.Minute)
		s.Stop(1, 2)
		time.Sleep(10 * time.Second)
		for user := range waitingUsers {
			ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Millisecond)
			if user%2 == 0 {
				s.must(s.read.Call(s.t.Context(), s.Node(0), userName(user), group.Local()))
			}
			if n, err := s.read.Call(ctx, s.Node(0), userName(user)); err == nil {
				s.t.Fatalf("user %d answers %d without a quorum", user, n)
			}
			cancel()
		}
		time.Sleep(2 * time.Minute)
		if c := s.nodes[0].host.Reports.MemberCounts(); c.Awake+c.Asleep > 1 { // the catalog
			s.t.Errorf("%d members are awake, and %d asleep", c.Awake, c.Asleep)
		}

		s.Start(1)
		for user := range waitingUsers {
			if n, err := s.add.Call(s.t.Context(), s.Node(0), userName(user)); n != 2 {
				s.t.Fatalf("user %d has %d: %v", user, n, err)
			}
		}
	})
}

// An alarms build has objects that count how often their timer has fired.
type alarms struct {
	objects   *group.Definition[int]
	set, read *group.Operation0[int, int]
}

func buildAlarms(canRing bool) alarms {
	a := alarms{objects: group.DefineObject("user", func() *int { return new(int) }).OnDemand(group.OnDemand{})}
	a.read = group.Query0(a.objects, "read", func(n *int) (int, error) { return *n, nil })
	if canRing {
		ring := group.Command0(a.objects, "ring", func(n *int) (int, error) { *n++; return *n, nil })
		a.set = group.Command0WithMeta(a.objects, "set", func(m group.Meta, _ *int) (int, error) {
			return 0, ring.Schedule(m, "", m.Now().Add(2*time.Minute))
		})
	}
	return a
}

// withWaitingTimers runs a test on a fleet whose build cannot run the overdue timers of its objects.
func withWaitingTimers(t *testing.T, test func(*testing.T, *shop, alarms)) {
	integration.Only(t)
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		a := buildAlarms(true)
		s := &shop{t: t, Fleet: startWithoutMemory(t, 3, a.objects)}
		s.callAll(a.set)
		for i := range 3 {
			s.Deploy(i, buildAlarms(false).objects)
		}
		time.Sleep(3 * time.Minute)
		s.expectWithinLimit()
		if !s.reportsWaitingTimers() {
			t.Error("the status does not say that timers wait")
		}
		test(t, s, a)
		if s.reportsWaitingTimers() {
			t.Error("the status still says that timers wait")
		}
	})
}

func (s *shop) reportsWaitingTimers() bool {
	status, err := s.Node(0).Status(s.t.Context())
	s.must(nil, err)
	return slices.ContainsFunc(status.Problems, func(p view.Problem) bool { return p.Kind == "timers_wait" })
}

// expectRung uses local queries, which elect no leader that could still fire a timer.
func (s *shop) expectRung(a alarms) {
	for user := range waitingUsers {
		if n, err := a.read.Call(s.t.Context(), s.Node(0), userName(user), group.Local()); n != 1 {
			s.t.Fatalf("the timer of user %d has fired %d times: %v", user, n, err)
		}
	}
}

func TestWaitingTimersOfUnloadedLeadersFireAfterADeploy(t *testing.T) {
	withWaitingTimers(t, func(t *testing.T, s *shop, a alarms) {
		for i := range 3 {
			s.Deploy(i, a.objects)
		}
		time.Sleep(2 * time.Minute)
		s.expectRung(a)
	})
}

// The other two nodes keep running, so only the agenda makes their leaders look at the new build.
func TestWaitingTimersOfUnloadedLeadersMoveToANodeThatCanRunThem(t *testing.T) {
	withWaitingTimers(t, func(t *testing.T, s *shop, a alarms) {
		s.Deploy(0, a.objects)
		time.Sleep(2 * time.Minute)
		s.expectRung(a)
	})
}

func TestWaitingTimersOfUnloadedLeadersCanBeCanceled(t *testing.T) {
	withWaitingTimers(t, func(t *testing.T, s *shop, _ alarms) {
		for user := range waitingUsers {
			filter := view.TimerFilter{Group: userName(user), Operation: "ring", Waiting: true}
			if n, err := s.Node(0).CancelTimers(t.Context(), filter); n != 1 {
				t.Fatalf("%d timers of user %d were canceled: %v", n, user, err)
			}
		}
		time.Sleep(10 * time.Second)
	})
}
