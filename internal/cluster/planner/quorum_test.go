package planner

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// put adds groups with members on the given nodes.
func (f *fleet) put(name string, groups int, members ...ident.NodeID) {
	f.t.Helper()
	for i := range groups {
		f.apply(&catalog.AddGroup{Name: fmt.Sprintf("%s%02d", name, i), Type: "t", Replicas: 3, Members: members, Preferred: members[0]})
	}
	f.settle()
}

// If gossip does not hear most voters of a group, the group gets no new target, not even for a change
// that an operator asked for. The report says why. Other groups are not delayed.
func TestAGroupWhoseVotersAreNotHeardIsLeftAlone(t *testing.T) {
	f := newFleet(t, 12, 1, 0)
	f.set("safety_hold_percent", "100")
	f.put("lost", 10, 1, 2, 3)
	f.put("well", 3, 3, 4, 5)
	f.after(time.Hour)
	for id := range ident.NodeID(2) {
		f.silence(1 + id)
		f.apply(&catalog.SetNodeState{ID: 1 + id, To: placement.Suspect})
	}
	f.apply(&catalog.SetNodeState{ID: 3, To: placement.Draining, Reason: "drained"})
	f.after(time.Second)
	d := f.do()
	for _, target := range d.Targets {
		if g, _ := f.c.GroupByID(target.Group); slices.Contains(g.ConfiguredNodes(), 1) {
			t.Errorf("group %s, which has no quorum, gets %v", g.Name, target.Members)
		}
	}
	if len(d.Targets) != 3 || d.Report.Held[HeldNoQuorum] != 10 {
		t.Errorf("%d groups begin to move, of 3 that can; held are %v", len(d.Targets), d.Report.Held)
	}
	f.settle()
	f.hear(1)
	f.after(time.Second)
	if d = f.do(); len(d.Targets) != d.Report.MoveLimit || d.Report.Held[HeldNoQuorum] != 0 {
		t.Errorf("when a majority is heard %d groups begin to move, %d may; held are %v", len(d.Targets), d.Report.MoveLimit, d.Report.Held)
	}
}

// Groups that lose their quorum while they move do not count against the limit of moves. Their moves are
// not taken back for lack of progress. They count again when their voters are back.
func TestGroupsThatLoseTheirQuorumOnTheMoveTakeNoPlace(t *testing.T) {
	f := newFleet(t, 12, 1, 0)
	f.set("safety_hold_percent", "100")
	f.set("moves", "4")
	f.put("lost", 4, 1, 2, 3)
	f.put("well", 6, 3, 4, 5)
	f.after(time.Hour)
	for i := range 4 {
		g := f.group(fmt.Sprintf("lost%02d", i))
		f.apply(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: []ident.NodeID{1, 2, 6}, Preferred: 1,
			Cause: placement.Cause{Kind: placement.Drain}}}, Now: f.now.UnixNano()})
	}
	f.apply(&catalog.SetNodeState{ID: 3, To: placement.Draining, Reason: "drained"})
	if d := f.do(); d.Report.Moving != 4 || len(d.Targets) != 0 {
		t.Fatalf("%d groups move and %d more begin, 4 may", d.Report.Moving, len(d.Targets))
	}
	f.silence(1)
	f.silence(2)
	f.after(time.Second)
	d := f.do()
	if d.Report.Moving != 0 || len(d.Targets) != 4 || d.Report.Held[HeldNoQuorum] != 4 {
		t.Fatalf("%d groups move and %d begin while 4 cannot: %+v", d.Report.Moving, len(d.Targets), d.Report)
	}
	if left := f.decide().Report.Left; left != 10 {
		t.Errorf("%d groups are left to move, of 10", left)
	}
	f.set("purge_after", "8760h")
	for range 90 {
		f.after(time.Minute)
		for i := range 6 {
			f.settle(fmt.Sprintf("well%02d", i))
		}
		f.do()
	}
	f.hear(1)
	for range 5 {
		f.after(time.Minute)
		f.do()
	}
	for i := range 4 {
		if g := f.group(fmt.Sprintf("lost%02d", i)); g.Failures != 0 || g.Settled == g.Epoch {
			t.Errorf("the move was given up while it was not possible: %+v", g)
		}
	}
	if d = f.do(); d.Report.Moving != 4 || d.Report.Held[HeldNoQuorum] != 0 {
		t.Errorf("with a quorum again %d groups move, %d have none", d.Report.Moving, d.Report.Held[HeldNoQuorum])
	}
}

// A group was told to shrink before gossip missed a node that it keeps. It keeps another one instead.
func TestHazard150_AGroupThatShrinksKeepsMembersThatAreHeard(t *testing.T) {
	f := newFleet(t, 3, 3, 0)
	f.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 2, Members: []ident.NodeID{1, 2, 3}, Preferred: 1})
	f.settle()
	f.after(time.Minute)
	f.do()
	kept := f.group("g").TargetNodes()
	if len(kept) != 2 {
		t.Fatalf("the target is %v", kept)
	}
	f.silence(kept[0])
	f.do()
	f.do()
	if g := f.group("g"); len(g.Target) != 2 || slices.Contains(g.TargetNodes(), kept[0]) || !slices.Contains(g.TargetNodes(), g.Preferred) {
		t.Errorf("node %d is not heard, and the target is %v with leader %d", kept[0], g.Target, g.Preferred)
	}
}

// Nodes that are gone and have no members neither start the safety hold nor stay in the list for good.
func TestHazard152_NodesWithoutMembersHoldNoRepair(t *testing.T) {
	f := newFleet(t, 4, 3, 8)
	f.finish()
	f.join(5, "short-lived")
	f.join(6, "short-lived")
	f.missed = map[ident.NodeID]bool{4: true, 5: true, 6: true}
	for _, id := range []ident.NodeID{4, 5, 6} {
		f.silence(id)
	}
	f.finish()
	if hold := f.decide().Report.SafetyHold; hold != "" || f.loads()[4] != 0 || f.state(5) != placement.Dead {
		t.Errorf("node 4 has %d members, node 5 is %s, and the safety hold says %q", f.loads()[4], f.state(5), hold)
	}
}

// The member of a forgotten node leaves although no node can take it, so it does not count for the quorum. The group grows when it can.
func TestHazard153_TheMembersOfAForgottenNodeLeave(t *testing.T) {
	for _, size := range []int{3, 4, 5} {
		f := newFleet(t, size, 3, 0)
		all := []ident.NodeID{1, 2, 3, 4, 5}[:size]
		f.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: size, Members: all, Preferred: 1})
		f.settle()
		f.silence(1)
		f.apply(&catalog.ForgetNode{ID: 1})
		f.finish()
		if _, listed := f.c.Node(1); listed || !slices.Equal(f.group("g").ConfiguredNodes(), all[1:]) {
			t.Errorf("one of %d nodes was forgotten: the members are %v, and it is listed: %v", size, f.group("g").Configured(), listed)
		}
		f.join(9, "z0")
		f.finish()
		if got := f.group("g").Configured(); len(got) != size {
			t.Errorf("with %d nodes again the members are %v", size, got)
		}
	}
}

// Gossip hears dead nodes again before they are active. Until then, a move of their group keeps its target.
func TestAMoveKeepsItsTargetWhileMostVotersAreListedAsDead(t *testing.T) {
	keepsTarget(t, []ident.NodeID{1, 2}, 3)
	keepsTarget(t, []ident.NodeID{1, 2, 3}, 4)
}

// keepsTarget moves a group's member from one node to node 6, and lists the first two of the other nodes as dead.
func keepsTarget(t *testing.T, stay []ident.NodeID, from ident.NodeID) {
	f := newFleet(t, 12, 1, 0)
	f.set("safety_hold_percent", "100")
	f.put("lost", 1, append(stay, from)...)
	g := f.group("lost00")
	move := catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Members: append(stay, 6), Preferred: 1}
	move.Cause.Kind = placement.Balance
	f.apply(&catalog.SetTargets{Targets: []catalog.Target{move}, Now: f.now.UnixNano()})
	for id := range ident.NodeID(2) {
		f.apply(&catalog.SetNodeState{ID: 1 + id, To: placement.Suspect})
		f.apply(&catalog.SetNodeState{ID: 1 + id, To: placement.Dead})
	}
	f.silence(6)
	for range 5 {
		f.after(time.Minute)
		if d := f.decide(); len(d.Targets) > 0 || d.Report.Held[HeldNoQuorum] != 1 {
			t.Fatalf("the group gets %+v; held are %v", d.Targets, d.Report.Held)
		}
	}
}
