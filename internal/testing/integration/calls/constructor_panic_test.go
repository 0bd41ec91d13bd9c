package calls_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestAPanicInTheConstructorOfAnObjectStopsNoMember(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	d := group.DefineObject("counter", func() *int {
		if broken.Load() {
			panic("no settings")
		}
		return new(10)
	}).OnDemand(group.OnDemand{Replicas: 1})
	add := group.Command0(d, "add", func(n *int) (int, error) { *n++; return *n, nil })
	get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
	f := fleettest.Start(t, 1, d)
	expect := func(o *group.Operation0[int, int], name string, want int, wantErr error) {
		t.Helper()
		if n, err := o.Call(t.Context(), f.Node(0), name); n != want || !errors.Is(err, wantErr) {
			t.Fatalf("group %s: got %d, %v; want %d, %v", name, n, err, want, wantErr)
		}
	}
	expect(add, "old", 11, nil)

	broken.Store(true)
	f.Stop(0)
	f.Start(0)
	expect(add, "old", 12, nil)
	if err := f.Node(0).AddConsensusGroup(t.Context(), "added", 1, d); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"added", "new"} {
		expect(get, name, 0, group.ErrPanicked)
		expect(add, name, 0, group.ErrPanicked)
	}
	if _, err := d.NewMachine().Snapshot(); !errors.Is(err, group.ErrPanicked) {
		t.Errorf("the snapshot of a new group: %v", err)
	}

	broken.Store(false)
	for _, name := range []string{"added", "new"} {
		expect(get, name, 10, nil)
		expect(add, name, 11, nil)
	}
}
