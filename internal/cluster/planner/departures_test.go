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

func (f *fleet) depart(how catalog.Departure, nodes ...ident.NodeID) {
	for _, id := range nodes {
		f.apply(&catalog.SetNodeState{ID: id, To: placement.Draining, Reason: how.Reason()})
	}
}

func (f *fleet) addOn(prefix string, count int, nodes ...ident.NodeID) {
	for i := range count {
		f.apply(&catalog.AddGroup{
			Name: fmt.Sprint(prefix, i), Type: "t", Replicas: len(nodes), Members: nodes, Preferred: nodes[0],
		})
	}
}

func (f *fleet) pauseMoves() {
	key, text := Pause{Reason: "test"}.Setting()
	f.apply(&catalog.SetSettings{Settings: map[string]string{key: text}})
}

// decideFor lets the planner work for a while, in which no move ends.
func (f *fleet) decideFor(d time.Duration) (last Decision) {
	for end := f.now.Add(d); f.now.Before(end); f.after(250 * time.Millisecond) {
		last = f.do()
	}
	return last
}

func TestHazard390_WhatSlowsADeparture(t *testing.T) {
	const hurried, fullSpeed = 4 + hurriedPlaces, 4 + leavingPlaces
	for _, c := range []struct {
		obstacle          string
		prepare           func(*fleet)
		stopping, leaving int
	}{
		{"slow calls", func(f *fleet) { f.calls = []Calls{{1000, 900}} }, hurried, fullSpeed},
		{"a pause", (*fleet).pauseMoves, 0, fullSpeed},
		{"a limit", func(f *fleet) { f.set("moves", "2") }, 2, fullSpeed},
		{"a restart of the receiver", func(f *fleet) { f.join(4, "z0") }, 0, fullSpeed},
		{"pending transfers", func(f *fleet) {
			for _, g := range f.c.Groups("", 0) {
				lead := catalog.Target{
					Group: g.ID, IfEpoch: g.Epoch, Members: g.TargetNodes(), Preferred: 2,
					Cause: placement.Cause{Kind: placement.Lead},
				}
				f.apply(&catalog.SetTargets{Targets: []catalog.Target{lead}})
			}
		}, hurried, fullSpeed},
	} {
		for how, want := range map[catalog.Departure]int{catalog.Stopping: c.stopping, catalog.Leaving: c.leaving} {
			f := newFleet(t, 4, 1, 0)
			f.addOn("g", 700, 1, 2, 3)
			f.size = func(ident.GroupID) int64 { return 1000 }
			c.prepare(f)
			f.depart(how, 1)
			f.decideFor(5 * time.Second)
			if got := f.loads()[4]; got != want {
				t.Errorf("%s, and %s: %d groups move, want %d", c.obstacle, how.Reason(), got, want)
			}
		}
	}
}

func TestHazard390_GroupsThatWouldLoseMostMoveFirst(t *testing.T) {
	f := newFleet(t, 9, 1, 0)
	f.addOn("a-one-leaves", 4, 1, 4, 5)
	f.addOn("b-two-leave", 2, 1, 2, 4)
	f.addOn("b-one-leaves-and-one-is-down", 2, 1, 4, 9)
	f.addOn("c-all-leave", 4, 1, 2, 3)
	f.hearing[9] = Hearing{Alive: true, Silent: true}
	f.depart(catalog.Stopping, 1, 2, 3)
	order := ""
	for range 3 {
		for _, next := range f.do().Targets {
			if g, _ := f.c.GroupByID(next.Group); next.Cause.Kind == placement.Drain {
				order += g.Name[:1]
			}
		}
		f.settle()
		f.after(time.Second)
	}
	if order != "ccccbbbbaaaa" {
		t.Errorf("the groups move in the order %s", order)
	}
}

func TestHazard390_ADepartureDoesNotWaitForOtherMoves(t *testing.T) {
	f := newFleet(t, 6, 1, 0)
	f.addOn("a", 20, 1, 3, 4)
	f.addOn("b", 4, 2, 3, 4)
	f.depart(catalog.Unhurried, 1)
	f.decideFor(time.Second)
	f.depart(catalog.Stopping, 2)
	if r := f.decideFor(2 * redirectAfter).Report; f.loads()[2] != 0 || f.loads()[1] != 16 || r.Hurried != 4 {
		t.Errorf("the nodes keep %v members, and %d moves are hurried", f.loads(), r.Hurried)
	}
}

func TestHazard390_AMoveGivesUpAnUnavailableReceiver(t *testing.T) {
	for name, fail := range map[string]func(*fleet){
		"silent":  func(f *fleet) { f.hearing[4] = Hearing{Alive: true, Silent: true} },
		"unheard": func(f *fleet) { f.silence(4) },
		"leaving": func(f *fleet) { f.depart(catalog.Leaving, 4) },
	} {
		for _, spare := range []bool{true, false} {
			f := newFleet(t, 4, 1, 0)
			f.addOn("g", 4, 1, 2, 3)
			f.depart(catalog.Unhurried, 1)
			f.do()
			fail(f)
			want := []ident.NodeID{1, 2, 3}
			if spare {
				f.join(5, "z0")
				want = []ident.NodeID{2, 3, 5}
			}
			f.decideFor(redirectAfter + time.Second)
			for _, g := range f.c.Groups("", 0) {
				if !slices.Equal(g.TargetNodes(), want) || g.CooldownUntil != 0 {
					t.Errorf("%s receiver: the target is %v with a cooldown until %d, want %v",
						name, g.TargetNodes(), g.CooldownUntil, want)
				}
			}
		}
	}
}

func TestHazard390_AHurriedMoveBypassesAReceiverWithoutProgress(t *testing.T) {
	f := newFleet(t, 4, 1, 0)
	f.addOn("g", 1, 1, 2, 3)
	f.depart(catalog.Leaving, 1)
	id := f.do().Targets[0].Group
	f.lag, f.lagging = map[ident.GroupID]uint64{id: 5}, map[ident.GroupID][]ident.NodeID{id: {4}}
	f.decideFor(2 * hurriedStuckAfter)
	if f.loads()[4] != 1 {
		t.Fatalf("the only receiver was given up: %v", f.loads())
	}
	f.join(5, "z0")
	f.decideFor(time.Second)
	if f.loads()[5] != 1 || f.loads()[4] != 0 {
		t.Fatalf("the new node is not used: %v", f.loads())
	}
	f.depart(catalog.Stopping, 4)
	f.decideFor(time.Second)
	if f.state(4) != placement.Draining {
		t.Errorf("the former receiver is %s, although it may have been promoted", f.state(4))
	}
	f.settle()
	f.do()
	if f.state(4) != placement.Inactive {
		t.Errorf("the former receiver is %s after the move", f.state(4))
	}
}

func TestHazard390_ALostAnswerAboutSizesDoesNotSlowADeparture(t *testing.T) {
	f := newFleet(t, 4, 1, 0)
	f.addOn("g", 50, 1, 2, 3)
	f.depart(catalog.Stopping, 1)
	f.decideFor(time.Second)
	f.size = func(ident.GroupID) int64 { return 1000 }
	f.decideFor(2 * hurriedRemeasure)
	if f.moving() != 50 {
		t.Errorf("%d groups move", f.moving())
	}
}

func TestHazard390_AnEarlierMoveWithoutProgressDoesNotHoldUpADeparture(t *testing.T) {
	f := newFleet(t, 5, 1, 0)
	f.addOn("g", 1, 1, 2, 3)
	g := f.c.Groups("", 1)[0]
	cause := placement.Cause{Kind: placement.Balance, From: 3, To: 4}
	move := catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Members: []ident.NodeID{1, 2, 4}, Cause: cause}
	f.apply(&catalog.SetTargets{Targets: []catalog.Target{move}, Now: f.do().Time})
	f.lag, f.lagging = map[ident.GroupID]uint64{g.ID: 5}, map[ident.GroupID][]ident.NodeID{g.ID: {4}}
	if f.loads()[4] != 1 {
		t.Fatalf("the move has not begun: %v", f.loads())
	}
	f.depart(catalog.Leaving, 1)
	f.decideFor(2 * hurriedStuckAfter)
	if f.loads()[1] != 0 || f.loads()[5] != 1 {
		t.Errorf("the group still waits for node 4: %v", f.loads())
	}
}
