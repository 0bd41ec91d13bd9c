package catalog

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// loadBatch adds groups of a backup with LoadGroups.
func (f *fixture) loadBatch(backup string, names ...string) []ident.GroupID {
	f.t.Helper()
	load := new(LoadGroups)
	for _, name := range names {
		load.Groups = append(load.Groups, AddGroup{
			Name: name, Type: "counter", Replicas: 1, Members: []ident.NodeID{1}, Load: true, Recovered: RestoredFrom(backup),
		})
	}
	loaded, err := load.Result(f.must(load))
	if err != nil {
		f.t.Fatal(err)
	}
	return loaded.IDs
}

func (f *fixture) serves(s *ServeGroups, want ...ident.GroupID) {
	f.t.Helper()
	if got, err := s.Result(f.must(s)); err != nil || !slices.Equal(got, want) {
		f.t.Fatalf("%+v lets %v serve, want %v: %v", s, got, want, err)
	}
}

func TestHazard488_ABatchTakesNoNameFromAnotherGroup(t *testing.T) {
	f := newFixture(t, 1)
	f.add("living", 1)
	f.must(&AddGroups{Names: []string{"unused"}, Type: "counter", Replicas: 1})
	ids := f.loadBatch("monday", "living", "unused", "raced")
	if ids[0] != 0 || ids[1] == 0 || f.m.IsUnused("unused") {
		t.Fatalf("the batch has added %v", ids)
	}
	if other := f.loadBatch("tuesday", "raced"); other[0] != 0 {
		t.Error("two backups are planted under one name")
	}
	winner := f.add("raced", 1)
	f.serves(&ServeGroups{Serve: ids}, ids[1])
	if g, _ := f.m.Group("raced"); g.ID != winner.ID {
		t.Errorf("the name belongs to %s", g.ID)
	}
	if _, exists := f.m.GroupByID(ids[2]); exists {
		t.Error("the group that has lost its name stays")
	}
}

func TestHazard488_ALateCommandChangesNoGroupThatServes(t *testing.T) {
	f := newFixture(t, 1)
	interrupted := f.loadBatch("monday", "g")
	repeated := f.loadBatch("monday", "g")
	if _, exists := f.m.GroupByID(interrupted[0]); exists || repeated[0] <= interrupted[0] {
		t.Fatalf("after %v and %v, the first group exists: %v", interrupted, repeated, exists)
	}
	f.serves(&ServeGroups{Serve: slices.Concat(interrupted, repeated)}, repeated...)
	f.serves(&ServeGroups{Serve: repeated, Drop: repeated})
	if g, exists := f.m.Group("g"); !exists || g.ID != repeated[0] || g.AwaitsPlanting() {
		t.Errorf("the group is %+v", g)
	}
}
