package catalog

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// recoveredFrom returns the catalog that continues from a copy. Only the node has a member of it.
func recoveredFrom(t *testing.T, old *Machine, id ident.GroupID, node ident.NodeID) *fixture {
	t.Helper()
	state := snapshotOf(t, old)
	f := &fixture{t: t, m: NewRecovered(), index: 1}
	if f.m.Complete() {
		t.Fatal("a catalog without its state is complete")
	}
	f.refused(&SetSettings{Settings: map[string]string{"a": "b"}}, ErrRefused)
	half := len(state) / 2
	f.must(&LoadPart{Part: state[:half]})
	f.must(&LoadPart{Part: state[:half]}) // repeated
	f.refused(&RecoverCatalog{ID: id, Size: uint64(len(state)), From: Position{old.ID(), old.Index()}, Node: node}, ErrRefused)
	f.refused(&LoadPart{At: uint64(half) + 1, Part: state[half:]}, group.ErrInvalidArgument)
	f.must(&LoadPart{At: uint64(half), Part: state[half:]})
	f.must(&RecoverCatalog{ID: id, Size: uint64(len(state)), From: Position{old.ID(), old.Index()}, Node: node})
	f.refused(&LoadPart{Part: []byte("more")}, ErrRefused)
	if !f.m.Complete() || f.m.ID() != id {
		t.Fatalf("it is catalog %s, complete %t", f.m.ID(), f.m.Complete())
	}
	return f
}

// copyOf returns a copy that gets no more commands.
func copyOf(t *testing.T, m *Machine) *Machine {
	t.Helper()
	c := New()
	if err := c.Restore(bytes.NewReader(snapshotOf(t, m))); err != nil {
		t.Fatal(err)
	}
	return c
}

// The copy from which the catalog is recovered lacks the last commands. Whatever they numbered is not given again.
func TestHazard64_ARecoveredCatalogGivesNoNumberAgain(t *testing.T) {
	f := newFixture(t, 4)
	f.add("g", 1, 2, 3)
	left := copyOf(t, f.m)
	for range 3 { // these are lost
		f.add("later"+string(rune('a'+f.index%26)), 1)
		g, _ := f.m.Group("g")
		f.must(&SetTargets{Targets: []Target{{Group: g.ID, IfEpoch: g.Epoch, Members: []ident.NodeID{2, 3, 4 - ident.NodeID(f.index%2)*3}}}})
		f.must(&SetPhase{Name: "g", To: Removing})
		f.must(&SetPhase{Name: "g"})
	}
	g, _ := f.m.Group("g")
	id := ident.Catalog.NextCatalog(1 << 40)
	r := recoveredFrom(t, left, id, 4)
	if got := r.add("new", 1); got.ID < f.m.NextGroup() {
		t.Errorf("group %s is given, and %s was the next", got.ID, f.m.NextGroup())
	}
	now, _ := r.m.Group("g")
	if now.NextMember < g.NextMember || now.Epoch <= g.Epoch || now.PhaseEpoch <= g.PhaseEpoch {
		t.Errorf("it continues with %+v, and was %+v", now, g)
	}
	if next := recoveredFrom(t, r.m, id.NextCatalog(0), 4); next.m.NextGroup() <= r.m.NextGroup() {
		t.Error("a second recovery gives the numbers of the first again")
	}
	newFixture(t, 1).must(&SkipGroups{Next: r.m.NextGroup() + 1<<26}) // its groups are restored in another fleet
	for _, n := range r.m.Nodes() {
		if (n.Member != 0) != (n.ID == 4) {
			t.Errorf("node %s has member %s of the new catalog", n.ID, n.Member)
		}
	}
	if at := (Position{ident.Catalog, left.Index()}); r.m.Lacks(at) || !r.m.Reaches(at) || !r.m.Lacks(Position{ident.Catalog, left.Index() + 1}) || left.Reaches(Position{id, 1}) {
		t.Error("positions of the catalogs are compared wrongly")
	}
}

// A fleet into which groups were restored goes on with the numbers of their former fleet, which may have recovered its catalog more often.
func TestHazard64_ARecoveryPassesTheNumbersOfAnotherFleet(t *testing.T) {
	f := newFixture(t, 4)
	f.must(&SkipGroups{Next: 5 << 52})
	left := copyOf(t, f.m)
	lost := f.add("lost", 1)
	r := recoveredFrom(t, left, ident.Catalog.NextCatalog(1<<40), 4)
	if got := r.add("new", 1); got.ID <= lost.ID || !r.m.MayExist(lost.ID) {
		t.Errorf("group %s is given after %s", got.ID, lost.ID)
	}
}

func adopt(g *Group) *AdoptGroup {
	return &AdoptGroup{Group: g.ID, Name: g.Name, Type: g.Type, First: g.First(), Members: g.Configured(), Index: g.ConfiguredIndex}
}

// Groups that the copy lacks are kept, and get into the new catalog. Groups that were removed before the copy do not.
func TestHazard64_ARecoveredCatalogAdoptsGroups(t *testing.T) {
	f := newFixture(t, 3)
	removed := f.add("removed", 1, 2, 3)
	f.must(&RemoveGroup{Name: "removed"})
	f.add("kept", 1, 2, 3)
	f.must(&SetPhase{Name: "kept", To: Archiving})
	f.must(&RemoveGroup{Name: "kept", Keep: true})
	replaced := f.add("again", 1, 2, 3)
	left := copyOf(t, f.m)
	lost := f.add("lost", 1, 2, 3)
	taken := f.add("taken", 1, 2, 3)
	f.must(&RemoveGroup{Name: "again"})
	again := f.add("again", 1, 2, 3)
	r := recoveredFrom(t, left, ident.Catalog.NextCatalog(0), 1)
	if r.m.MayExist(removed.ID) || !r.m.MayExist(lost.ID) || r.m.MayExist(replaced.ID) {
		t.Error("it does not know which groups may exist")
	}
	was, _ := f.m.Archive("kept")
	if is, ok := r.m.Archive("kept"); !ok || is.ClosedBy() != was.ClosedBy() {
		t.Errorf("nobody knows which removal closed an archive: %+v", is)
	}
	new := r.add("taken", 1, 2, 3)
	for range 2 { // also by a second node
		for _, g := range []*Group{removed, lost, taken, again} {
			r.must(adopt(g))
		}
	}
	name := func(id ident.GroupID) string {
		if g, ok := r.m.GroupByID(id); ok {
			return g.Name
		}
		return ""
	}
	for id, want := range map[ident.GroupID]string{
		removed.ID: "", lost.ID: "lost", taken.ID: "taken." + taken.ID.String(), new.ID: "taken", again.ID: "again", replaced.ID: "again." + replaced.ID.String(),
	} {
		if got := name(id); got != want {
			t.Errorf("group %s is named %q, want %q", id, got, want)
		}
	}
	r.must(&RemoveGroup{Name: "lost"})
	if r.m.MayExist(lost.ID) {
		t.Error("a group that was adopted and removed may still exist")
	}
	r.must(adopt(lost)) // by a node that returns late
	if name(lost.ID) != "" {
		t.Error("a removed group comes back")
	}
	if err := New().Restore(bytes.NewReader(snapshotOf(t, r.m))); err != nil {
		t.Error(err)
	}
}

// The copy may list former members. Only a leader that has confirmed its leadership says who the members are.
func TestHazard64_ALeaderConfirmsTheMembersOfItsGroup(t *testing.T) {
	f := newFixture(t, 4)
	g := f.add("g", 1, 2, 3)
	r := recoveredFrom(t, f.m, ident.Catalog.NextCatalog(0), 1)
	now := []Member{{2, 2}, {3, 3}, {4, 4}}
	r.must(&Report{Group: g.ID, Index: 9, Epoch: 1, Members: now})
	if g, _ := r.m.Group("g"); !g.Unconfirmed || slices.Equal(g.Target, now) {
		t.Errorf("a leader that may have been replaced is believed: %+v", g)
	}
	before, _ := r.m.Group("g")
	r.must(&Report{Group: g.ID, Index: 9, Members: now, Confirmed: true})
	g, _ = r.m.Group("g")
	if g.Unconfirmed || !slices.Equal(g.Target, now) || !slices.Equal(g.Configured(), now) || g.Settled != g.Epoch || g.Epoch <= before.Epoch || g.NextMember <= 4 {
		t.Errorf("%+v", g)
	}
}

// The catalog was lost while a group got its first state. It may serve by now, so it keeps its name. It may also have no state, so it can be
// removed until its leader reports.
func TestHazard87_ARecoveredCatalogDoubtsAFirstState(t *testing.T) {
	f := newFixture(t, 3)
	known := f.load(&AddGroup{Name: "known", Members: []ident.NodeID{1, 2, 3}})
	left := copyOf(t, f.m)
	lost := f.load(&AddGroup{Name: "lost", Members: []ident.NodeID{1, 2, 3}})
	r := recoveredFrom(t, left, ident.Catalog.NextCatalog(0), 1)
	loaded := adopt(lost)
	loaded.Loaded = true
	r.must(loaded)
	for _, was := range []*Group{known, lost} {
		g, ok := r.m.Group(was.Name)
		if !ok || g.ID != was.ID || !g.MayLackState || g.PhaseEpoch <= was.PhaseEpoch {
			t.Fatalf("%s is %+v", was.Name, g)
		}
		remove := &RemoveGroup{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch}
		if was == known {
			r.must(&Report{Group: g.ID, Index: 2, Members: was.First(), Confirmed: true})
			r.refused(remove, ErrPhaseMoved)
			if g, _ := r.m.Group(g.Name); g.MayLackState || g.Phase != Serving {
				t.Errorf("its leader has reported, and it is %+v", g)
			}
			continue
		}
		r.must(remove)
	}
}

// The fleet has as many groups as possible, and a node hosts one that the recovered catalog lacks. That group comes back, since it may have
// acknowledged commands, and no new group is added before others are removed.
func TestHazard113_AFullCatalogAdoptsGroups(t *testing.T) {
	f := newFixture(t, 1)
	left := copyOf(t, f.m)
	lost := f.add("lost", 1)
	r := recoveredFrom(t, left, ident.Catalog.NextCatalog(0), 1)
	r.rules, r.m.inRows = feature.Release6, false // with the smaller limit
	r.m.unused.Fill(func(yield func(string, rowContent) bool) {
		for i := range maxGroupsOfRelease6 {
			yield(strconv.Itoa(MaxGroups+i), rowContent{})
		}
	})
	r.must(adopt(lost))
	if g, ok := r.m.Group("lost"); !ok || g.ID != lost.ID {
		t.Errorf("it is %+v", g)
	}
	if _, err := r.apply(&AddGroup{Name: "new", Type: "t", Replicas: 1, Members: []ident.NodeID{1}}); !errors.Is(err, ErrLimit) {
		t.Errorf("another group is added: %v", err)
	}
	r.rules = feature.Newest
	r.add("new", 1)
}
