package control

import (
	"maps"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func positionsOf(boot uint64, nodes ...ident.NodeID) map[ident.NodeID]backup.Position {
	all := make(map[ident.NodeID]backup.Position)
	for _, node := range nodes {
		all[node] = backup.Position{Boot: boot, Number: 1}
	}
	return all
}

// Node 1 has restarted. After node 2 has answered, both commit an entry of group 7, and then node 1 answers.
func TestHazard489_AFirstPositionIsFollowedByAnotherRound(t *testing.T) {
	rounds := []*journals{
		{positions: positionsOf(1, 1, 2, 3), steady: map[ident.NodeID]bool{2: true, 3: true}, groups: []ident.GroupID{6}},
		{positions: positionsOf(1, 1, 2, 3), steady: map[ident.NodeID]bool{1: true, 2: true}, groups: []ident.GroupID{7}},
	}
	j := takePositions([]ident.NodeID{1, 2, 3}, new(backup.Marks), func([]ident.NodeID, *backup.Marks) *journals {
		defer func() { rounds = rounds[1:] }()
		return rounds[0]
	})
	if !slices.Equal(j.groups, []ident.GroupID{6, 7}) || !slices.Equal(j.nodes(), []ident.NodeID{1, 2}) ||
		!maps.Equal(j.steady, map[ident.NodeID]bool{2: true}) {
		t.Errorf("%+v", j)
	}
}

func TestHazard489_APositionCountsOnlyWithTheLogEndsOfItsProcess(t *testing.T) {
	j := journals{positions: positionsOf(5, 1, 2, 3)}
	ends := logEnds{1: sortedEnds(endsByGroup{noGroup: {Boot: 5}}), 2: sortedEnds(endsByGroup{noGroup: {Boot: 6}})}
	if got := j.confirmed(ends); !maps.Equal(got, positionsOf(5, 1)) {
		t.Error(got)
	}
}

func TestHazard489_AStateIsSettledIfNoMemberWithAPositionMayHaveMore(t *testing.T) {
	members := []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}
	for _, c := range []struct {
		what   string
		ends   []uint64
		marked []ident.NodeID
		epoch  uint64
		want   uint64
	}{
		{"one has an entry more", []uint64{5, 6, 5}, []ident.NodeID{1, 2, 3}, 0, 6},
		{"a node is down", []uint64{5, 5}, []ident.NodeID{1, 2}, 0, 5},
		{"a member does not run", []uint64{5, 5}, []ident.NodeID{1, 2, 3}, 0, 0},
		{"two nodes are down", []uint64{5}, []ident.NodeID{1}, 0, 0},
		{"it moves", []uint64{5, 5, 5}, []ident.NodeID{1, 2, 3}, 1, 0},
	} {
		progress := &catalog.Progress{Epoch: c.epoch}
		g := &catalog.Group{ID: 7, Membership: &catalog.Membership{Target: members, Progress: progress}}
		ends := make(logEnds)
		for i, last := range c.ends {
			ends[members[i].Node] = sortedEnds(endsByGroup{7: {Last: last, Member: members[i].ID}})
		}
		if got := settledFrom(g, ends, &backup.Marks{Journals: positionsOf(1, c.marked...)}); got != c.want {
			t.Errorf("%s: a state is settled from index %d, want %d", c.what, got, c.want)
		}
	}
}

func TestHazard489_NoPointHasHalfOfARewind(t *testing.T) {
	over := catalog.Rewind{Number: 1}
	running := catalog.Rewind{Number: 2, RewindProgress: catalog.RewindProgress{Stage: catalog.Applying}}
	for _, c := range []struct {
		before, after catalog.Rewind
		reasons       int
	}{{over, over, 0}, {over, catalog.Rewind{Number: 2}, 1}, {running, catalog.Rewind{Number: 2}, 1}} {
		if got := halfDone(nil, c.before, c.after); len(got) != c.reasons {
			t.Errorf("from %+v to %+v: %q", c.before, c.after, got)
		}
	}
}
