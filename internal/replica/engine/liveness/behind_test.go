package liveness

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Hazard 133: while a node is lost, groups fall asleep without it all the time. There may be very many already, and all event loops would wait
// while the node looks at each of them again.
func TestHazard133_AGroupThatFallsAsleepCostsNoLookAtAllOthers(t *testing.T) {
	var b Behind
	lost, asked := true, 0
	gone := func(uint64) bool { asked++; return lost }
	const groups = 1000
	for g := range ident.GroupID(groups) {
		b.Set(g1+g, []uint64{3}, gone)
		if next := b.Next(groups, gone, notUrgent); len(next) != 0 {
			t.Fatalf("%v wake up, and the node is lost", next)
		}
	}
	if asked > 2*groups {
		t.Errorf("%d groups fell asleep, and %d times one was looked at", groups, asked)
	}
	lost = false
	b.LookAgain()
	if next := b.Next(groups+1, gone, notUrgent); len(next) != groups {
		t.Errorf("%d groups wake up when the node is back", len(next))
	}
	b.Set(g1, nil, gone)
	b.Set(g1, []uint64{3}, gone) // the node came back in the moment in which the group fell asleep
	if next := b.Next(1, gone, notUrgent); len(next) != 1 {
		t.Error("a group sleeps on without a node that is back")
	}
}

const g1 ident.GroupID = 7

func notUrgent(ident.GroupID) bool { return false }
