package planner

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// The node that began a removal or recovery has some time to finish it. After that the planner asks for
// it in every decision, also a new planner, and also while moves are held.
func TestWhatWasBegunToEndAGroupIsFinished(t *testing.T) {
	for phase, alone := range map[catalog.Phase]time.Duration{catalog.Removing: removalGrace, catalog.Archiving: removalGrace, catalog.Recovering: LoadGrace} {
		f := newFleet(t, 5, 5, 2)
		for id := range f.hearing {
			if id > 2 {
				f.silence(id) // now too many nodes are gone for moves
			}
		}
		f.do()
		f.apply(&catalog.SetPhase{Name: "g000", To: phase})
		if d := f.do(); len(d.Abandoned) != 0 || d.Next.IsZero() || d.Next.After(f.now.Add(alone)) {
			t.Fatalf("%d: at once it is to finish %v, and looks again at %s", phase, d.Abandoned, d.Next)
		}
		f.after(alone / 2)
		f.planner = Planner{}
		f.do()
		f.after(alone)
		for range 2 {
			if d := f.do(); len(d.Abandoned) != 1 || !reflect.DeepEqual(d.Abandoned[0], f.group("g000")) {
				t.Fatalf("%d: later it is to finish %v", phase, d.Abandoned)
			}
		}
		f.apply(&catalog.SetPhase{Name: "g000", To: catalog.Recovering}) // another begins
		if d := f.do(); len(d.Abandoned) != 0 {
			t.Errorf("%d: the next one is disturbed", phase)
		}
		f.apply(&catalog.SetPhase{Name: "g000", To: catalog.Serving})
		f.after(time.Hour)
		if d := f.do(); len(d.Abandoned) != 0 {
			t.Errorf("%d: given up, and it is to finish %v", phase, d.Abandoned)
		}
	}
}

// A group that never gets its first state is removed, but not while a node says that the state still moves. An archive stays.
func TestAGroupWithoutItsFirstStateIsGivenUp(t *testing.T) {
	f := newFleet(t, 3, 3, 2)
	f.do()
	f.apply(&catalog.AddGroup{Name: "new", Type: "t", Replicas: 1, Load: true, Members: f.group("g000").TargetNodes()[:1]})
	f.apply(&catalog.RemoveGroup{Name: "g001", Keep: true})
	loading := f.c.AllGroups()
	id := loading[len(loading)-1].ID
	for range 3 {
		f.after(LoadGrace * 3 / 4)
		f.apply(&catalog.SetPhase{Name: "new", IfID: id, IfPhaseEpoch: 1, To: catalog.Loading})
		if d := f.do(); len(d.Abandoned) != 0 {
			t.Fatalf("while its state moves, the planner takes over %v", d.Abandoned)
		}
	}
	f.after(2 * LoadGrace)
	if d := f.do(); len(d.Abandoned) != 1 || d.Abandoned[0].ID != id {
		t.Errorf("given up are %v", d.Abandoned)
	}
}

// After a recovery of the catalog, the planner has it checked whether a group that was being loaded got its state.
func TestHazard87_AGroupThatMayLackItsStateIsChecked(t *testing.T) {
	f := newFleet(t, 3, 3, 1)
	f.apply(&catalog.AddGroup{Name: "new", Type: "t", Replicas: 1, Load: true, Members: f.group("g000").TargetNodes()[:1]})
	var old bytes.Buffer
	if err := f.c.Snapshot()(&old); err != nil {
		t.Fatal(err)
	}
	from := f.c.Seen()
	f.c = catalog.NewRecovered()
	f.apply(&catalog.LoadPart{Part: old.Bytes()})
	f.apply(&catalog.RecoverCatalog{ID: from.Catalog.NextCatalog(1), Size: uint64(old.Len()), From: from, Node: 1})
	if d := f.do(); len(d.Abandoned) != 0 {
		t.Errorf("its leader gets no time to report: %v", d.Abandoned)
	}
	f.after(2 * LoadGrace)
	if d := f.do(); len(d.Abandoned) != 1 || !reflect.DeepEqual(d.Abandoned[0], f.group("new")) {
		t.Errorf("checked are %v", d.Abandoned)
	}
	f.apply(&catalog.Report{Group: f.group("new").ID, Index: 2, Members: f.group("new").First(), Confirmed: true})
	if d := f.do(); len(d.Abandoned) != 0 {
		t.Errorf("its leader has reported, and checked are %v", d.Abandoned)
	}
}
