package control

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A backup leaves out a state only if no member can have a later entry.
func TestHazard63_EachMemberSaysWhatItHas(t *testing.T) {
	g := &catalog.Group{ID: 7, ConfiguredIndex: 4, Membership: &catalog.Membership{Target: []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}}}
	says := func(indexes ...uint64) logEnds {
		all := make(logEnds)
		for i, index := range indexes {
			all[ident.NodeID(i+1)] = sortedEnds(endsByGroup{7: {Last: index, Config: min(index, 4)}, 8: {Last: 99}})
		}
		return all
	}
	replaced := says(5, 5, 5)
	replaced[2].ends[0] = engine.LogEnd{Last: 5, Config: 5}
	rebuilt := says(5, 1)
	rebuilt[2].ends[0] = engine.LogEnd{Last: 1, Config: 1, Member: 9}
	for _, c := range []struct {
		what string
		says logEnds
		want uint64
	}{
		{"all have the same", says(5, 5, 5), 5},
		{"one is behind", says(5, 6, 3), 6},
		{"one does not answer", says(5, 6), 6},
		{"two do not answer", says(5), 0},
		{"the second answer is that of a new member", rebuilt, 0},
		{"nobody answers", nil, 0},
		{"one knows of newer members", replaced, 0},
	} {
		if got := lastIndex(g, c.says); got != c.want {
			t.Errorf("%s: the last index is %d, want %d", c.what, got, c.want)
		}
	}
}

// One fleet after another restores the same backup, recovers its catalog as fast as it can, and stops.
func TestHazard63_ARestoredFleetContinuesAboveAllOthers(t *testing.T) {
	now := time.Date(2026, 12, 25, 0, 0, 0, 0, time.UTC)
	recovered := ident.Catalog.NextCatalog(1<<64 - 1)
	release4 := 16<<52 + ident.GroupID(now.Add(-time.Hour).UnixMicro()) // where a fleet began that release 4 restored
	for _, backup := range []ident.GroupID{firstRestored(7, now), 7, recovered.FirstGroup(7), release4} {
		given := max(backup, recovered.FirstGroup(recovered.FirstGroup(release4)))
		for recoveries := range 20 {
			now = now.Add(10 * time.Millisecond)
			next := firstRestored(backup, now)
			if next < given+1_000_000 {
				t.Fatalf("fleet %d restores a backup with %s, and continues with %s after %s", recoveries, backup, next, given)
			}
			for id := ident.Catalog; id.Recoveries() < recoveries; {
				id = id.NextCatalog(uint64(recoveries%2) * (1<<64 - 1))
				next = id.FirstGroup(next)
				now = now.Add(aheadOfClock(next, now))
			}
			given = next
		}
		if first := firstRestored(backup, time.Time{}); first < backup+ident.LostGroups {
			t.Errorf("without a clock, %s follows %s", first, backup)
		}
	}
}

func TestHazard63_AGroupOnFullDisksIsReadFromItsNewestLog(t *testing.T) {
	g := &catalog.Group{ID: 7, ConfiguredIndex: 1, Membership: &catalog.Membership{Target: []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}}}
	type end struct{ term, index uint64 }
	for _, c := range []struct {
		ends []end
		want []ident.NodeID
	}{
		{[]end{{2, 9}, {3, 7}, {3, 6}}, []ident.NodeID{2}},
		{[]end{{3, 7}, {3, 7}}, []ident.NodeID{1, 2}},
		{[]end{{3, 7}, {0, 8}}, nil}, // the second does not say its term
	} {
		ends := make(logEnds)
		for i, e := range c.ends {
			end := engine.LogEnd{Last: e.index, Durable: e.index, DurableTerm: e.term, Member: ident.MemberID(i + 1)}
			ends[ident.NodeID(i+1)] = sortedEnds(endsByGroup{7: end})
		}
		if got, _ := newestLogs(g, ends); !slices.Equal(got, c.want) {
			t.Errorf("%v: nodes %v, want %v", c.ends, got, c.want)
		}
	}
}

func TestABackupSeesFullDisksWithoutHeartbeats(t *testing.T) {
	members := []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}
	g := &catalog.Group{ID: 7, ConfiguredIndex: 1, Membership: &catalog.Membership{Target: members}}
	none, all := func(ident.NodeID) bool { return false }, func(ident.NodeID) bool { return true }
	ends := make(logEnds)
	for _, m := range members {
		ends[m.Node] = sortedEnds(endsByGroup{noGroup: {Full: true}})
		if got, want := ends.stopped(g, none, all), len(ends) >= 2; got != want {
			t.Errorf("with %d full disks, stopped is %t", len(ends), got)
		}
	}
}
