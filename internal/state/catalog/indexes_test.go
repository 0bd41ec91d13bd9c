package catalog

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

func TestHazard360_AnAdoptionRetiresTheLayoutsOfItsType(t *testing.T) {
	for _, rules := range []int{feature.Release7, feature.Release8} {
		old := newFixture(t, 1)
		left := copyOf(t, old.m)
		lost := old.add("lost", 1)
		f := recoveredFrom(t, left, ident.Catalog.NextCatalog(1), 1)
		f.rules = rules
		for _, typeName := range []string{lost.Type, "other"} {
			x := &globalindex.Index{Type: typeName, Shape: globalindex.Shape{Name: "key"}, Layouts: []globalindex.Layout{
				{ID: 1, Stage: globalindex.Ready}, {ID: 2, Stage: globalindex.Building},
			}}
			f.must(&SwapSetting{Key: globalindex.SettingKey(x.Type, x.Name), New: x.Setting()})
		}
		f.must(&AdoptGroup{Group: lost.ID, Name: lost.Name, Type: lost.Type, First: lost.First(), Members: lost.First()})
		for _, x := range globalindex.ReadRecords(f.m.ID(), f.m.Settings()).All {
			lacksRows, mayChange := x.Type == lost.Type, rules == feature.Release8
			for _, l := range x.Layouts {
				retired, noted := l.Stage == globalindex.Retired, f.m.Outdated(x, &l)
				if retired != (lacksRows && mayChange) || noted != (lacksRows && !mayChange) {
					t.Errorf("version %d, type %s, layout %d: retired %t, noted %t", rules, x.Type, l.ID, retired, noted)
				}
			}
		}
	}
}

// The entries of an index name their objects, so they are wrong for both groups when a name passes to another one.
func TestHazard360_ARenameRetiresTheLayoutsOfBothTypes(t *testing.T) {
	old := newFixture(t, 1)
	earlier := old.add("g", 1)
	f := recoveredFrom(t, copyOf(t, old.m), ident.Catalog.NextCatalog(1), 1)
	later, members := old.m.NextGroup(), earlier.First()
	f.must(&AdoptGroup{Group: later, Name: "g", Type: "other", Loaded: true, First: members, Members: members})
	for _, typeName := range []string{earlier.Type, "other"} {
		x := &globalindex.Index{Type: typeName, Layouts: []globalindex.Layout{{ID: 1, Stage: globalindex.Ready}}}
		f.must(&SwapSetting{Key: globalindex.SettingKey(x.Type, x.Name), New: x.Setting()})
	}
	f.must(&ClaimName{Group: later, Name: "g"})
	for _, x := range globalindex.ReadRecords(f.m.ID(), f.m.Settings()).All {
		if x.At(globalindex.Retired) == nil {
			t.Errorf("the layout of type %s still serves", x.Type)
		}
	}
}

func TestHazard360_TheIndexesOfAReplacedCatalogAreNotUsed(t *testing.T) {
	var l Local
	l.Swap(New())
	if l.RecentIndexes() == nil {
		t.Fatal("the node has no indexes before the recovery")
	}
	l.Follow(ident.Catalog + 1)
	if l.RecentIndexes() != nil {
		t.Error("the node still uses the indexes of the former catalog")
	}
}
