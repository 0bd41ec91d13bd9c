package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// A move to a target with a damaged member never ends. That member is replaced, whether it is new, or the move was taken back to it.
func TestHazard139_ADamagedMemberOfAMoveIsReplaced(t *testing.T) {
	for _, back := range []bool{false, true} {
		f := newFleet(t, 5, 5, 0)
		f.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}})
		f.settle()
		move := func(back bool, to ...ident.NodeID) {
			g := f.group("g")
			f.apply(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: to, Preferred: 1, Back: back}}})
		}
		if move(false, 1, 2, 4); back {
			move(true, 1, 2, 3)
		}
		damaged := f.group("g").Target[2]
		f.damaged = map[ident.GroupID][]catalog.Member{f.group("g").ID: {damaged}}
		f.after(time.Second)
		f.do()
		if g := f.group("g"); slices.Contains(g.Target, damaged) || len(g.Target) != 3 {
			t.Errorf("taken back: %v: the target is %v, and %v is damaged", back, g.Target, damaged)
		}
	}
}

// The catalog refuses a whole batch of targets if one of them is empty, which would stop the moves of all groups.
func TestHazard139_AnIntactMemberStaysInPlaceOfADamagedOne(t *testing.T) {
	for _, target := range [][]ident.NodeID{{1}, {4}, {1, 2}, {1, 4}, {1, 2, 4}} {
		for at := range target {
			f := newFleet(t, 4, 4, 0)
			f.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}})
			f.settle()
			f.apply(&catalog.SetNodeState{ID: 3, To: placement.Draining}) // so placement finds no other node
			g := f.group("g")
			f.apply(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: target, Preferred: target[0]}}})
			damaged := f.group("g").Target[at]
			f.damaged = map[ident.GroupID][]catalog.Member{g.ID: {damaged}}
			f.after(time.Second)
			f.do()
			if got := f.group("g").Target; slices.Contains(got, damaged) || len(got) < len(target) {
				t.Errorf("the target %v became %v when %v was damaged", target, got, damaged)
			}
			f.finish()
			if got := f.group("g").TargetNodes(); !slices.Equal(got, []ident.NodeID{1, 2, 4}) {
				t.Errorf("the target %v ended as %v after %v was damaged", target, got, damaged)
			}
		}
	}
}

func TestHazard139_ADamagedMemberDoesNotReplaceAnother(t *testing.T) {
	f := newFleet(t, 4, 4, 0)
	f.apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}})
	f.settle()
	f.damaged = make(map[ident.GroupID][]catalog.Member)
	for _, node := range []ident.NodeID{1, 4} { // the second is the replacement of the first
		g := f.group("g")
		m, _ := g.MemberOn(node)
		f.damaged[g.ID] = append(f.damaged[g.ID], m)
		f.after(2 * firstRebuildPause)
		f.do()
	}
	if got := f.group("g").TargetNodes(); !slices.Equal(got, []ident.NodeID{2, 3}) {
		t.Errorf("the target is %v, want only the intact members", got)
	}
	f.finish()
	if got := f.group("g").Target; len(got) != 3 {
		t.Errorf("the group ends with %v", got)
	}
}
