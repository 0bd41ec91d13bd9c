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

func TestTimersThatWaitForABuildKeepNoMemberInMemory(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		a := buildAlarms(true)
		s := &shop{t: t, Fleet: startWithoutMemory(t, 3, a.objects)}
		s.callAll(a.set)
		for i := range 3 {
			s.Deploy(i, buildAlarms(false).objects)
		}
		time.Sleep(5 * time.Minute)
		s.expectWithinLimit()
		status, err := s.Node(0).Status(t.Context())
		if !slices.ContainsFunc(status.Problems, func(p view.Problem) bool { return p.Kind == "timers_wait" }) {
			t.Errorf("the problems are %+v: %v", status.Problems, err)
		}

		for i := range 3 {
			s.Deploy(i, a.objects)
		}
		time.Sleep(2 * time.Minute)
		status, err = s.Node(0).Status(t.Context())
		if err != nil || len(status.Problems) > 0 {
			t.Errorf("the problems are %+v: %v", status.Problems, err)
		}
		for user := range waitingUsers { // a local query elects no leader that could still fire the timer
			if n, err := a.read.Call(t.Context(), s.Node(0), userName(user), group.Local()); n != 1 {
				t.Fatalf("the timer of user %d has fired %d times: %v", user, n, err)
			}
		}
	})
}
