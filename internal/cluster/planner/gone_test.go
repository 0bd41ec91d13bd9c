package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Nodes that are gone for good leave the list, those without a disk first. Nodes that live or have members stay.
func TestNodesThatAreGoneLeaveTheList(t *testing.T) {
	f := newFleet(t, 3, 3, 3)
	const dead, drained, inMemory, alive = 11, 12, 13, 14
	for _, id := range []ident.NodeID{dead, drained, inMemory, alive} {
		f.apply(&catalog.RegisterNode{ID: id, Name: "short", Weight: 1, InMemory: id == inMemory})
		f.apply(&catalog.SetNodeState{ID: id, To: placement.Inactive})
		f.hear(id)
	}
	f.apply(&catalog.SetNodeState{ID: dead, To: placement.Dead})
	f.apply(&catalog.SetNodeState{ID: 1, To: placement.Dead}) // with members
	f.silence(1)
	f.after(2 * f.limits.ForgetAfter)
	for _, id := range []ident.NodeID{dead, drained, inMemory} {
		f.silence(id)
	}
	listed := func(after time.Duration, want ...ident.NodeID) {
		t.Helper()
		f.after(after)
		for _, gone := range f.decide().Forget {
			f.apply(&gone)
		}
		for _, id := range []ident.NodeID{1, dead, drained, inMemory, alive} {
			_, known := f.c.Node(id)
			if wanted := slices.Contains(want, id); known != wanted {
				t.Errorf("node %d is in the list: %v", id, known)
			}
		}
	}
	listed(0, 1, dead, drained, inMemory, alive)
	listed(f.limits.PurgeAfter, 1, dead, drained, alive)
	listed(f.limits.ForgetAfter, 1, alive)
}

func TestANodeThatDiesWhileLeavingIsSoonForgotten(t *testing.T) {
	f := newFleet(t, 5, 1, 0)
	f.addOn("g", 1, 1, 2, 3)
	f.depart(catalog.Leaving, 1)
	f.silence(1)
	f.missed = map[ident.NodeID]bool{1: true}
	f.decideFor(time.Second)
	f.after(f.limits.PurgeAfter)
	f.decideFor(3 * time.Second)
	if f.state(1) != placement.Dead {
		t.Fatalf("the node is %s", f.state(1))
	}
	f.settle()
	f.after(f.limits.PurgeAfter)
	if gone := f.decide().Forget; len(gone) != 1 || gone[0].ID != 1 {
		t.Errorf("these nodes are forgotten: %v", gone)
	}
}
