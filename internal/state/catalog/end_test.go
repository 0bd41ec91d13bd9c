package catalog

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// The name of an ended group is free at once, and the fleet knows its members for a while.
func TestAnEndedGroupLeavesItsName(t *testing.T) {
	f := newFixture(t, 3)
	old := f.add("room", 1, 2)
	f.must(&EndGroup{Group: old.ID})
	f.must(&EndGroup{Group: old.ID})
	if _, taken := f.m.Group("room"); taken || f.m.NumHosted(1) != 0 {
		t.Errorf("taken: %v; node 1 hosts %d", taken, f.m.NumHosted(1))
	}
	next := f.add("room", 2, 3)
	want := &Ended{ID: old.ID, Name: "room", Type: "counter", Nodes: []ident.NodeID{1, 2}, Since: f.m.FirstEnded()}
	if e, ok := f.m.Ended(old.ID); !ok || !reflect.DeepEqual(e, want) {
		t.Errorf("%+v, want %+v", e, want)
	}
	if _, ended := f.m.Ended(next.ID); ended || len(f.m.EndedAs("room")) != 1 || len(f.m.EndedAs("hall")) != 0 {
		t.Errorf("ended: %v; under the name %+v", ended, f.m.EndedAs("room"))
	}
	f.refused(&EndGroup{Group: 99}, group.ErrNoGroup)
	f.refused(&Report{Group: old.ID, Index: 9, Members: []Member{{1, 1}}}, group.ErrNoGroup)

	f.must(&DropEnded{By: want.Since - 1})
	if f.m.FirstEnded() != want.Since {
		t.Error("it was dropped too early")
	}
	since := f.m.Index()
	f.must(&DropEnded{By: want.Since})
	changed, _, _, _ := f.m.Changes(since)
	if _, ended := f.m.Ended(old.ID); ended || f.m.FirstEnded() != 0 || !reflect.DeepEqual(changed, []ident.GroupID{old.ID}) {
		t.Errorf("ended: %v, first at %d, changed %v", ended, f.m.FirstEnded(), changed)
	}
	f.refused(&EndGroup{Group: old.ID}, group.ErrNoGroup)
}

// The members of an ended group with pending effects stay until all effects have succeeded.
func TestAnEndedGroupKeepsItsEffects(t *testing.T) {
	f := newFixture(t, 1)
	g := f.add("room", 1)
	for range 2 {
		f.must(&EndGroup{Group: g.ID, Effects: true})
	}
	f.must(&DropEnded{By: f.m.Time()})
	if _, known := f.m.Ended(g.ID); !known || f.m.FirstEnded() != 0 {
		t.Errorf("known: %v; the first one can be dropped since %d", known, f.m.FirstEnded())
	}
	f.must(&EndGroup{Group: g.ID})
	f.must(&EndGroup{Group: g.ID, Effects: true}) // it arrives late
	if e, _ := f.m.Ended(g.ID); e == nil || e.Effects || e.Since != f.m.FirstEnded() {
		t.Errorf("%+v", e)
	}
	f.must(&DropEnded{By: f.m.Time()})
	if _, known := f.m.Ended(g.ID); known {
		t.Error("it is never dropped")
	}
}

// Members of ended groups are not replaced. Once most of them are lost, nobody can run the effects or delete the rest.
func TestAnEndedGroupWithoutAQuorumIsDropped(t *testing.T) {
	f := newFixture(t, 4)
	g, other := f.add("room", 1, 2, 3), f.add("hall", 3, 4)
	f.must(&EndGroup{Group: g.ID, Effects: true})
	f.must(&EndGroup{Group: other.ID, Effects: true})
	f.must(&ForgetNode{ID: 1})
	if _, known := f.m.Ended(g.ID); !known {
		t.Error("two of three members are left, and it was dropped")
	}
	since := f.m.Index()
	f.must(&ForgetNode{ID: 2})
	changed, _, _, _ := f.m.Changes(since)
	if _, known := f.m.Ended(g.ID); known || !reflect.DeepEqual(changed, []ident.GroupID{g.ID}) {
		t.Errorf("one of three members is left. The group is known: %v, changed are %v", known, changed)
	}
	if _, known := f.m.Ended(other.ID); !known {
		t.Error("a group on other nodes was dropped")
	}
}

// A removal that keeps the state must find the group.
func TestAGroupThatIsBeingRemovedDoesNotEnd(t *testing.T) {
	f := newFixture(t, 1)
	g := f.add("room", 1)
	f.must(&SetPhase{Name: "room", To: Archiving})
	f.refused(&EndGroup{Group: g.ID}, ErrPhaseMoved)
	f.must(&SetPhase{Name: "room", To: Serving})
	f.must(&EndGroup{Group: g.ID})
}

// A limit counts the ended groups too, since their members are there.
func TestTheLimitOfAType(t *testing.T) {
	f := newFixture(t, 1)
	add := func(name string) *AddGroup {
		return &AddGroup{Name: name, Type: "room", Replicas: 1, Members: []ident.NodeID{1}, MaxOfType: 3}
	}
	f.add("other", 1)
	for i := range 3 {
		f.must(add(fmt.Sprint(i)))
	}
	f.refused(add("3"), group.ErrTooManyGroups)
	first, _ := f.m.Group("0")
	f.must(&EndGroup{Group: first.ID})
	f.refused(add("3"), group.ErrTooManyGroups)
	f.must(&RemoveGroup{Name: "1"})
	f.must(add("3"))
	f.refused(add("4"), group.ErrTooManyGroups)
	f.must(&DropEnded{By: f.m.Time()})
	f.must(add("4"))
	if _, err := f.apply(add("5")); group.OutcomeOf(err) != group.NotProposed || !errors.Is(err, group.ErrTooManyGroups) {
		t.Errorf("%v has the outcome %s", err, group.OutcomeOf(err))
	}
}

// The first attempt of a transaction function creates its objects, meets a conflict and discards them. The next needs
// them again.
func TestEndedGroupsDoNotKeepTheirNamesFromBeingUsedAgain(t *testing.T) {
	f := newFixture(t, 1)
	create := func(name string) *BeginGroups {
		return &BeginGroups{
			Type: "room", Replicas: 1, MaxOfType: 2, Groups: []Begin{{Name: name, Members: []ident.NodeID{1}}},
		}
	}
	end := func(name string) {
		g, _ := f.m.Group(name)
		f.must(&EndGroup{Group: g.ID})
	}
	for range 3 {
		f.must(create("a"))
		f.must(create("b"))
		end("a")
		end("b")
	}
	f.refused(create("c"), group.ErrTooManyGroups)
	command, _ := Encode(create("a"))
	for version, want := range map[int]error{feature.Release6: group.ErrTooManyGroups, feature.Newest: nil} {
		if _, err := copyOf(t, f.m).ApplyUnder(version, 1000, 0, command); !errors.Is(err, want) {
			t.Errorf("with cluster version %d: %v, want %v", version, err, want)
		}
	}

	// The limit still holds for the groups that exist.
	f.must(&AddGroup{Name: "added", Type: "room", Replicas: 1, Members: []ident.NodeID{1}})
	f.must(create("a"))
	f.refused(create("b"), group.ErrTooManyGroups)

	// One name cannot fill the fleet with ended groups.
	for end("a"); f.m.ended.Len() <= maxExcusedEnded; end("a") {
		f.must(create("a"))
	}
	f.refused(create("a"), group.ErrTooManyGroups)
}
