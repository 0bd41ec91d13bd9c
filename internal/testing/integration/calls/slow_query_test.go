package calls_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The query takes longer than a lease, than the wait before unloading, and than the first attempt of another node.
func TestASlowQueryIsAnswered(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, defaults := range map[string]group.Config{
		"lease":     {LeaseDrift: 100 * time.Millisecond, SleepAfter: -1},
		"unloading": {SleepAfter: time.Second, UnloadAfter: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var runs atomic.Int64
			reports := group.DefineObject("reports", func() *int { return new(int) })
			count := group.Command0(reports, "count", func(n *int) (int, error) { *n++; return *n, nil })
			report := group.Query(reports, "report", func(n *int, takes time.Duration) (int, error) {
				runs.Add(1)
				time.Sleep(takes)
				return *n, nil
			})
			config := fleet.Config{Types: []group.Type{reports}, Defaults: defaults}
			configs := []fleet.Config{config, config, config}
			for i := range configs {
				configs[i].DataDir = t.TempDir()
			}
			f := fleettest.StartWith(t, configs...)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := f.Node(0).AddConsensusGroup(ctx, "g", 3, reports); err != nil {
				t.Fatal(err)
			}
			for _, away := range []int{1, 0} { // a new leader has no lease yet
				want, err := count.Call(ctx, f.Node(0), "g")
				if err != nil {
					t.Fatal(err)
				}
				got, err := report.Call(ctx, f.Node((f.Leader("g")+away)%3), "g", 3500*time.Millisecond)
				if err != nil || got != want {
					t.Fatalf("%d nodes from the leader, after %d runs: %d, %v; want %d", away, runs.Load(), got, err, want)
				}
			}
		})
	}
}

func TestCallTimeoutEndsAQueryBehindACommandThatHangs(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	began, release := make(chan struct{}, 3), make(chan struct{})
	defer close(release)
	hanging := group.Define("hanging", func() *int { return new(int) })
	hang := group.Command0(hanging, "hang", func(*int) (int, error) { began <- struct{}{}; <-release; return 0, nil })
	look := group.Query0(hanging, "look", func(n *int) (int, error) { return *n, nil })
	config := fleet.Config{Types: []group.Type{hanging}, CallTimeout: 2 * time.Second}
	f, ctx := fleettest.StartWith(t, config, config, config), withTime(t)
	if err := f.Node(0).AddConsensusGroup(ctx, "g", 3, hanging); err != nil {
		t.Fatal(err)
	}
	go hang.Call(ctx, f.Node(0), "g")
	for range f.Nodes() {
		<-began
	}
	endless, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(time.Minute, cancel).Stop()
	var callers sync.WaitGroup
	for name, options := range map[string][]group.CallOption{"leader": nil, "any member": {group.AnyMember()}, "stale": {group.Stale(time.Second)}} {
		for _, n := range f.Nodes() {
			callers.Go(func() {
				if _, err := look.Call(endless, n, "g", options...); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%s at %s: %v", name, n.Name(), err)
				}
			})
		}
	}
	callers.Wait()
}
