package catalog

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestHazard489_TheJournalHasRecordsAndNames(t *testing.T) {
	f := newFixture(t, 3)
	removed := f.add("removed", 1)
	f.add("same", 1, 2, 3)
	f.addUnused("used", "idle")
	since := f.m.Seen()
	if _, known := f.m.ChangedSince(since, nil, nil); known || f.m.StartJournal() != since.Index {
		t.Fatal("the journal does not begin when it is started")
	}
	f.must(begin("used", 1, 2, 3))
	f.addUnused("new")
	f.must(&RemoveGroup{Name: "removed"})
	f.load(&AddGroup{Name: "loading", Members: []ident.NodeID{1}})
	r, known := f.m.ChangedSince(since, nil, nil)
	if !known || len(r.Groups) != 2 || r.Groups[0].Name != "used" || !slices.Equal(r.Gone, []ident.GroupID{removed.ID}) ||
		len(r.Unused) != 1 || r.Unused[0].Name != "new" || !slices.Equal(r.NotUnused, []string{"used"}) ||
		!maps.Equal(r.OfType, map[string]int{"counter": 4}) || !maps.Equal(r.UnusedOfType, map[string]int{"counter": 2}) {
		t.Errorf("%+v", r)
	}
	if _, known := f.m.ChangedSince(Position{ident.Catalog.NextCatalog(1), since.Index}, nil, nil); known {
		t.Error("the journal takes the index of another catalog for its own")
	}
	if _, known := f.m.Journaled(since, f.index+1); known {
		t.Error("the journal knows entries that it has not seen")
	}

	var snapshot bytes.Buffer
	if err := f.m.Snapshot()(&snapshot); err != nil {
		t.Fatal(err)
	}
	behind := New()
	behind.StartJournal()
	if err := behind.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if _, known := behind.ChangedSince(since, nil, nil); known {
		t.Error("the journal knows the changes that a snapshot has brought")
	}
}

func TestHazard489_GroupsWithoutAMajorityOnSomeNodes(t *testing.T) {
	f := newFixture(t, 5)
	two, three := f.add("two", 1, 2).ID, f.add("three", 2, 3, 4).ID
	for _, c := range []struct {
		others []ident.NodeID
		want   []ident.GroupID
	}{
		{nil, nil}, {[]ident.NodeID{3}, nil}, {[]ident.NodeID{2}, []ident.GroupID{two}},
		{[]ident.NodeID{3, 4}, []ident.GroupID{three}}, {[]ident.NodeID{4, 5}, nil},
	} {
		got := f.m.WithoutMajority(func(node ident.NodeID) bool { return !slices.Contains(c.others, node) })
		if !slices.Equal(got, c.want) {
			t.Errorf("without the nodes %v: %v, want %v", c.others, got, c.want)
		}
	}
}
