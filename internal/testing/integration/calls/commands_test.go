package calls_test

import (
	"context"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// Every node sends many commands at once, and creates the group if it is the first.
func TestManyCommandsWithOneCall(t *testing.T) {
	t.Parallel()
	odd := errors.New("odd")
	totals := group.Define("total", func() *int { return new(int) }).OnDemand(group.OnDemand{}).Errors(odd)
	add := group.Command(totals, "add", func(sum *int, n int) (int, error) {
		if n%2 == 1 {
			return 0, odd
		}
		*sum += n
		return *sum, nil
	})
	get := group.Query0(totals, "get", func(sum *int) (int, error) { return *sum, nil })
	f := fleettest.Start(t, 3, totals)
	args, want := make([]int, 1500), 0
	for i := range args {
		args[i] = i
	}
	for _, node := range f.Nodes() {
		for i, r := range add.CallAll(t.Context(), node, "total", args) {
			if i%2 == 0 {
				want += i
			}
			if i%2 == 0 && r.Err != nil || i%2 == 1 && !errors.Is(r.Err, odd) {
				t.Fatalf("command %d: %v, %v", i, r.Value, r.Err)
			}
		}
	}
	if sum, err := get.Call(t.Context(), f.Node(0), "total"); sum != want || err != nil {
		t.Errorf("the sum is %d, want %d; %v", sum, want, err)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for i, r := range add.CallAll(ended, f.Node(0), "total", args) {
		if group.OutcomeOf(r.Err) != group.NotProposed {
			t.Fatalf("command %d of a caller that has given up: %v", i, r.Err)
		}
	}
	for i, r := range add.CallAll(t.Context(), f.Node(0), "total", args, group.WithCommandID(group.CommandID{Session: 1, Sequence: 1})) {
		if !errors.Is(r.Err, group.ErrInvalidArgument) {
			t.Fatalf("command %d with the id of another one: %v", i, r.Err)
		}
	}
}
