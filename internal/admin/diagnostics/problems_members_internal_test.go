package diagnostics

import (
	"slices"
	"strconv"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// While many groups begin or move, each check finds a member that has only just started. Only one that is silent at both is a problem.
func TestMembersThatStaySilentOrFallBehind(t *testing.T) {
	state := func(last, match, snapshot uint64, answers bool) *consensus.Status {
		return &consensus.Status{
			ID: 1, Last: last, Config: consensus.Configuration{Voters: []consensus.Member{{ID: 1}, {ID: 2}}},
			Members: []consensus.MemberStatus{{ID: 2, Match: match, Snapshot: snapshot, RecentlyActive: answers}},
		}
	}
	for name, c := range map[string]struct {
		before, after *consensus.Status
		silent, falls bool
	}{
		"it has all":                       {state(5000, 5000, 0, true), state(5000, 5000, 0, true), false, false},
		"it gets nothing":                  {state(5000, 100, 0, true), state(5010, 100, 0, true), false, true},
		"it catches up":                    {state(5000, 100, 0, true), state(5010, 900, 0, true), false, false},
		"many commands are on the way":     {state(5000, 4000, 0, true), state(6000, 5000, 0, true), false, false},
		"it is slower than many commands":  {state(90_000, 100, 0, true), state(91_000, 200, 0, true), false, true},
		"a snapshot is on the way":         {state(5000, 100, 4000, true), state(5010, 100, 4000, true), false, false},
		"it does not answer at all":        {state(5000, 100, 0, false), state(5010, 100, 0, false), true, false},
		"its group has just begun":         {state(1, 0, 0, true), state(1, 0, 0, true), false, false},
		"it was added between the checks":  {&consensus.Status{ID: 1}, state(5000, 0, 0, false), false, false},
		"it is silent only now":            {state(5000, 5000, 0, true), state(5000, 5000, 0, false), false, false},
		"it begins to answer":              {state(5000, 5000, 0, false), state(5000, 5000, 0, true), false, false},
		"it lacks few entries for a while": {state(300, 100, 0, true), state(300, 100, 0, true), false, false},
	} {
		if falls := fallsBehind(c.before, c.after, 2); falls != c.falls {
			t.Errorf("%s: falls behind: %v", name, falls)
		}
		if silent := staysSilent(c.before, c.after, 2); silent != c.silent {
			t.Errorf("%s: stays silent: %v", name, silent)
		}
	}
}

// Of very many groups, only those are looked at that may have no leader: a node reports them, or most of their nodes are gone.
func TestGroupsThatMayHaveNoLeader(t *testing.T) {
	const reported, ended, apart, sound = ident.Catalog + 1, ident.Catalog + 2, ident.Catalog + 3, ident.Catalog + 4
	c := catalogOf(t, append(nodesIn(4), groupOn("reported", 1, 2, 3), groupOn("ended", 1, 2, 3), groupOn("apart", 2, 3, 4), groupOn("sound", 1, 2, 3),
		&catalog.EndGroup{Group: ended})...)
	var l minorities
	for name, test := range map[string]struct {
		silent, unresponsive []ident.NodeID
		want                 []ident.GroupID
	}{
		"all nodes are there":         {nil, nil, []ident.GroupID{reported}},
		"one is gone":                 {[]ident.NodeID{3}, nil, []ident.GroupID{reported}},
		"two are gone":                {[]ident.NodeID{3, 4}, nil, []ident.GroupID{reported, apart}},
		"one of them does not answer": {[]ident.NodeID{4}, []ident.NodeID{3}, []ident.GroupID{reported, apart}},
		"most are gone":               {[]ident.NodeID{2, 3, 4}, nil, []ident.GroupID{reported, apart, sound}},
	} {
		table := leaderTable{leaderless: []ident.GroupID{reported, ended, reported, 999}, unresponsive: test.unresponsive}
		var got []ident.GroupID
		suspects, _ := l.suspects(c, table, func(id ident.NodeID) bool { return !slices.Contains(test.silent, id) })
		for _, g := range suspects {
			got = append(got, g.ID)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
	gone := []ident.NodeID{3, 4}
	if got, _ := l.lost.find(c, gone, mostDoubted); !slices.Equal(got, []ident.GroupID{apart}) {
		t.Fatalf("groups without a majority: %v", got)
	}
	applyTo(t, c, groupOn("new", 2, 3, 4), &catalog.RemoveGroup{Name: "apart"})
	if got, _ := l.lost.find(c, gone, mostDoubted); !slices.Equal(got, []ident.GroupID{sound + 1}) {
		t.Errorf("after one has come and one was removed: %v", got)
	}
}

func TestSlowNodesAreAskedOnlyAboutSomeGroups(t *testing.T) {
	const groups = mostDoubted + 100
	changes := nodesIn(3)
	for i := range groups {
		changes = append(changes, groupOn(strconv.Itoa(i), 1, 2, 3))
	}
	c := catalogOf(t, changes...)
	var l minorities
	all := func(ident.NodeID) bool { return true }
	for look := range 2 {
		slow, complete := l.suspects(c, leaderTable{unresponsive: []ident.NodeID{2, 3}}, all)
		if len(slow) != mostDoubted || complete || l.none() {
			t.Errorf("with two slow nodes, %d groups are examined (all: %t), want %d", len(slow), complete, mostDoubted)
		}
		applyTo(t, c, groupOn("new"+strconv.Itoa(look), 1, 2, 3))
	}
	gone, complete := l.suspects(c, leaderTable{}, func(id ident.NodeID) bool { return id == 1 })
	if len(gone) < groups || !complete {
		t.Errorf("with two nodes gone, %d groups are examined (all: %t), want %d", len(gone), complete, groups)
	}
	back, complete := l.suspects(c, leaderTable{}, all)
	if len(back) != 0 || !complete || !l.none() {
		t.Errorf("with all nodes back, %d groups are examined (all: %t)", len(back), complete)
	}
}
