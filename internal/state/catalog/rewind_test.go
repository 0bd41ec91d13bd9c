package catalog

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/history"
)

// No rewind can have frozen such a group, and the status has the time that undoes the last one.
func TestAdoptingAGroupWithoutHistoryLeavesTheLastRewindAlone(t *testing.T) {
	f := newFixture(t, 3)
	f.must(&SetHistory{Type: "with history", Policy: history.Policy{Keep: time.Hour}})
	r := recoveredFrom(t, copyOf(t, f.m), ident.Catalog.NextCatalog(0), 1)
	r.must(&AdvanceRewind{Number: r.m.Rewind().Number, From: Releasing})
	expectUnchangedBy := func(name string) {
		t.Helper()
		last := r.m.Rewind()
		r.must(adopt(f.add(name, 1)))
		if _, adopted := r.m.Group(name); !adopted || r.m.Rewind() != last {
			t.Errorf("%s: adopted is %t, and the rewind is %+v; want %+v", name, adopted, r.m.Rewind(), last)
		}
	}
	r.must(&BeginRewind{Rewind{Type: "with history"}})
	expectUnchangedBy("during")
	r.must(&AdvanceRewind{Number: r.m.Rewind().Number, From: Freezing, To: RewindProgress{At: 7, Objects: 1}})
	expectUnchangedBy("after")
}

func TestAnAdoptedGroupIsReleasedWhenItsLostPolicyIsDeclaredAgain(t *testing.T) {
	f := newFixture(t, 3)
	r := recoveredFrom(t, copyOf(t, f.m), ident.Catalog.NextCatalog(0), 1)
	g := f.add("frozen by a lost rewind", 1)
	r.must(adopt(g))
	r.must(&SetHistory{Type: "without adopted groups", Policy: history.Policy{Keep: time.Hour}})
	if got := r.m.Rewind(); got.Stage != RewindOver {
		t.Errorf("another type begins %+v", got)
	}
	r.must(&SetHistory{Type: g.Type, Policy: history.Policy{Keep: time.Hour}})
	if r.m.Rewind().Stage != Releasing {
		t.Error("nobody releases the object")
	}
}

func TestHazard345_NoSelectedObjectIsCreatedWhileARewindFreezes(t *testing.T) {
	f := newFixture(t, 3)
	typeName := f.add("in/old", 1).Type
	add := func(name string) *AddGroup {
		return &AddGroup{Name: name, Type: typeName, Replicas: 1, Members: []ident.NodeID{1}}
	}
	f.must(&SetHistory{Type: typeName, Policy: history.Policy{Keep: time.Hour}})
	f.must(&BeginRewind{Rewind{Prefix: "in/"}})
	f.refused(add("in/new"), ErrRefused)
	f.refused(&BeginGroups{Type: typeName, Replicas: 1, Groups: []Begin{{Name: "in/new", Members: []ident.NodeID{1}}}}, ErrRefused)
	f.must(add("out"))

	command, _ := Encode(add("in/beside release 5"))
	if _, err := copyOf(t, f.m).ApplyUnder(feature.Release5, 1000, 0, command); err != nil {
		t.Errorf("release 5 would have added the group: %v", err)
	}
	f.must(&AdvanceRewind{Number: f.m.Rewind().Number, From: Freezing, To: RewindProgress{Stage: Applying}})
	f.must(add("in/new"))
}
