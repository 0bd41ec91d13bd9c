package nodes_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestAnOperatorsDrainHoldsUntilUndrain(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		f, ctx := fleettest.Start(t, 3, counterType), patiently(t)
		n, name := f.Node(0), f.Node(2).Name()
		noErrors(t, n.AddConsensusGroup(ctx, "everywhere", 3, counterType)) // no other node can take its member
		restart := func(drained bool, states ...string) {
			t.Helper()
			f.Stop(2)
			f.Start(2) // it returns when Activate does
			d, err := f.Node(2).NodeDetail(ctx, name)
			if err != nil || d.Drained != drained || f.Node(2).Drained() != drained || d.State != states[0] && d.State != states[len(states)-1] {
				t.Fatalf("after a restart: %+v, %v; want %q", d.Node, err, states)
			}
			eventually(t, "the node is ready", func() bool { return f.Node(2).Ready() == nil })
		}
		noErrors(t, n.Drain(ctx, name))
		eventually(t, "the node sends callers away", func() bool { return f.Node(2).Drained() && f.Node(2).Ready() != nil })
		restart(true, view.StateDraining)
		mustAdd(t, f.Node(2), "everywhere", 1, 1)

		noErrors(t, n.RemoveConsensusGroup(ctx, "everywhere"), f.Node(2).Deactivate(ctx, nil))
		if f.Node(2).Ready() == nil {
			t.Error("a node is ready after Deactivate")
		}
		restart(true, view.StateInactive)
		noErrors(t, n.AddConsensusGroup(ctx, "later", 3, counterType))
		if has := membersOf(t, n, name); has != 0 {
			t.Errorf("the drained node has %d members", has)
		}

		noErrors(t, n.RemoveConsensusGroup(ctx, "later"), n.Undrain(ctx, name))
		restart(false, view.StateActive)
		noErrors(t, f.Node(2).Deactivate(ctx, nil))
		restart(false, view.StateActive)

		noErrors(t, f.Node(2).Deactivate(ctx, nil), n.Drain(ctx, name)) // the operator comes second
		restart(true, view.StateInactive)
		f.Stop(2)
		noErrors(t, n.Forget(ctx, name, true))
		f.Start(2)
		if !f.Node(2).Drained() {
			t.Error("the drain has ended when the node left the list")
		}
	})
}

func TestAFleetWhoseOnlyNodeIsDrainedStartsAndIsUndrained(t *testing.T) {
	t.Parallel()
	f, ctx := fleettest.Start(t, 1, counterType), patiently(t)
	noErrors(t, f.Node(0).Drain(ctx, f.Node(0).Name()))
	f.Stop(0)
	f.Start(0)
	n := f.Node(0)
	if !n.Drained() {
		t.Error("the restart has ended the drain")
	}
	noErrors(t, n.Undrain(ctx, n.Name()), n.AddConsensusGroup(ctx, "g", 1, counterType))
	mustAdd(t, n, "g", 1, 1)
}

// The node's copy of the catalog may lack a drain, so it cannot tell that there is nothing to undo.
func TestUndrainFailsWithoutACurrentCatalog(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 3, testbed.CounterType)
		n := f.Node(0)
		testbed.NoErrors(t, n.Undrain(t.Context(), n.Name()))
		f.Stop(1, 2)
		if err := n.Undrain(t.Context(), n.Name()); err == nil {
			t.Error("a node that is cut off from the catalog says that it is not drained")
		}
	})
}
