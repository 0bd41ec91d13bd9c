package fleettest_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

type Counter struct{ Value int64 }

var (
	counters = group.Define("counter", func() *Counter { return new(Counter) })
	add      = group.Command(counters, "add", func(c *Counter, n int64) (int64, error) { c.Value += n; return c.Value, nil })
	count    = group.Query0(counters, "count", func(c *Counter) (int64, error) { return c.Value, nil })
)

func mustAdd(t *testing.T, c group.Caller, want int64) {
	t.Helper()
	if got, err := add.Call(t.Context(), c, "orders", 1); err != nil || got != want {
		t.Fatalf("%d, %v; want %d", got, err, want)
	}
}

// Nodes that stop keep their data, also if all of them stop at the same time.
func TestNodesStopAndStart(t *testing.T) {
	t.Parallel()
	stopAndStart(t, fleettest.Start(t, 3, counters))
}

func stopAndStart(t *testing.T, f *fleettest.Fleet) {
	if err := f.Node(0).AddConsensusGroup(t.Context(), "orders", 3, counters); err != nil {
		t.Fatal(err)
	}
	mustAdd(t, f.Node(1), 1)
	leader := f.Leader("orders")
	f.Stop(leader)
	if next := f.Leader("orders"); next == leader || len(f.Nodes()) != 2 {
		t.Errorf("node %d leads after node %d, %d run", next, leader, len(f.Nodes()))
	}
	mustAdd(t, f.Nodes()[0], 2)
	f.Start(leader)
	mustAdd(t, f.Node(leader), 3)

	f.Stop(0, 1, 2)
	f.Start(0, 1, 2)
	mustAdd(t, f.Node(2), 4)
}

// The nodes of a fleet can have different configurations, such as hooks of their own.
func TestStartWith(t *testing.T) {
	led := make(chan string, 100)
	elected := func(node string) []group.Type {
		return []group.Type{group.WithHooks(counters, group.Hooks{OnElected: func(string, uint64) { led <- node }})}
	}
	f := fleettest.StartWith(t,
		fleet.Config{Name: "ann", DataDir: t.TempDir(), Types: elected("ann")},
		fleet.Config{Types: elected("n1")},
	)
	if err := f.Node(0).AddConsensusGroup(t.Context(), "orders", 2, counters); err != nil {
		t.Fatal(err)
	}
	for leader := f.Node(f.Leader("orders")).Name(); <-led != leader; {
	}
}
