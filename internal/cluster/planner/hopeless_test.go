package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// kill makes a node dead.
func (f *fleet) kill(id ident.NodeID) {
	f.t.Helper()
	f.apply(&catalog.SetNodeState{ID: id, To: placement.Dead, Reason: "forgotten"})
}

// Groups wait for a new leader, and the node of that leader dies. These groups must now move members,
// but no more of them at a time than the limit allows.
func TestGroupsThatWaitForALostLeaderMoveWithinTheLimit(t *testing.T) {
	f := newFleet(t, 5, 1, 40)
	f.finish()
	waiting := 0
	for _, g := range f.c.Groups("", 0) {
		if member, ok := g.MemberOn(1); ok && g.Preferred != member.Node {
			f.apply(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: g.TargetNodes(), Preferred: 1,
				Cause: placement.Cause{Kind: placement.Lead}}}})
			waiting++
		}
	}
	limit := f.limits.MovesFor(5)
	if waiting <= limit {
		t.Fatalf("%d groups wait for another leader, %d moves are allowed", waiting, limit)
	}
	f.kill(1)
	if f.do(); f.moving() != limit {
		t.Fatalf("%d groups move, %d may", f.moving(), limit)
	}
	f.finish()
	if n := f.loads()[1]; n != 0 {
		t.Errorf("the lost node should still have %d members", n)
	}
}

// A group for which no node is available stays where it is. It must not block other groups: the
// catalog would refuse the whole command if it contained a target without members.
func TestAGroupThatNoNodeCanHaveStopsNoOther(t *testing.T) {
	f := newFleet(t, 3, 1, 0)
	f.apply(&catalog.AddGroup{Name: "alone", Type: "t", Replicas: 1, Members: []ident.NodeID{1}, Preferred: 1})
	f.apply(&catalog.AddGroup{Name: "other", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}, Preferred: 2})
	f.settle()
	f.finish()
	g := f.group("alone")
	f.apply(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: []ident.NodeID{2}, Preferred: 2,
		Cause: placement.Cause{Kind: placement.Drain}}}})
	for _, id := range []ident.NodeID{1, 3} {
		f.apply(&catalog.SetNodeState{ID: id, To: placement.Draining, Reason: "drained"})
	}
	f.kill(2)
	for range 5 {
		f.after(time.Minute)
		f.do() // commits all targets, or fails
	}
	if now := f.group("alone"); !slices.Equal(now.Target, g.Configured()) || now.Epoch != g.Epoch+2 {
		t.Errorf("the target is %v in epoch %d; want it to return once to %v", now.Target, now.Epoch, g.Configured())
	}
	if o := f.group("other"); o.Preferred == 2 {
		t.Errorf("the other group is to have %v, led by the node that is lost", o.Target)
	}
}
