package diagnostics

import (
	"fmt"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func upExcept(down ...ident.NodeID) func(ident.NodeID) bool {
	return func(id ident.NodeID) bool { return !slices.Contains(down, id) }
}

func failedOn(g ident.GroupID, nodes ...ident.NodeID) leaderTable {
	return leaderTable{leaderless: []ident.GroupID{g}, failedOn: map[ident.GroupID][]ident.NodeID{g: nodes}}
}

func TestCountOfGroupsAtRisk(t *testing.T) {
	const three = ident.Catalog + 1
	five, single := groupOn("five", 1, 2, 3, 4, 5), groupOn("single", 5)
	c := catalogOf(t, append(nodesIn(5), groupOn("three", 1, 2, 3), five, single)...)
	var r riskCounter
	check := func(when string, want int, table leaderTable, down ...ident.NodeID) {
		t.Helper()
		if got := r.count(c, table, upExcept(down...)); got != want {
			t.Errorf("%s: %d groups at risk, want %d", when, got, want)
		}
	}
	check("all nodes run", 0, leaderTable{})
	check("four of five are left", 0, leaderTable{}, 4)
	check("both have a bare majority", 2, leaderTable{}, 1, 4)
	check("one has lost its majority", 1, leaderTable{}, 1, 2)
	check("a node does not answer", 1, leaderTable{unresponsive: []ident.NodeID{1}})
	check("a member has failed", 1, failedOn(three, 2))
	check("a member has failed and another is down", 0, failedOn(three, 2), 1)
	applyTo(t, c, groupOn("new", 1, 2, 3))
	check("a group was added", 2, leaderTable{}, 1)
	applyTo(t, c, &catalog.RemoveGroup{Name: "three"})
	check("a group was removed", 1, leaderTable{}, 1)
	short := groupOn("short", 2, 3).(*catalog.AddGroup)
	short.Replicas = 3
	applyTo(t, c, short)
	check("a member is missing", 1, leaderTable{})
}

func TestWhichGroupsANodeMustCatchUpWith(t *testing.T) {
	const g = ident.Catalog + 1
	c := catalogOf(t, append(nodesIn(3), groupOn("g", 1, 2, 3))...)
	for name, test := range map[string]struct {
		table leaderTable
		lag   lagging
		down  []ident.NodeID
		late  bool
	}{
		"it lags":                   {lag: lagging{1: 900}, late: true},
		"another member lags":       {lag: lagging{2: 900}},
		"an election is running":    {table: failedOn(g), late: true},
		"the majority is down":      {table: failedOn(g), down: []ident.NodeID{2, 3}},
		"its member has failed":     {table: failedOn(g, 1), late: true},
		"another member has failed": {table: failedOn(g, 2)},
		"all members have failed":   {table: failedOn(g, 1, 2, 3)},
	} {
		late := lateGroups(c, 1, test.table, map[ident.GroupID]lagging{g: test.lag}, upExcept(test.down...))
		if late[g] != test.late {
			t.Errorf("%s: late is %v", name, late[g])
		}
	}
}

func BenchmarkCountOfAMillionGroupsAtRisk(b *testing.B) {
	c := catalogOf(b, nodesIn(3)...)
	for i := range 1_000_000 {
		applyTo(b, c, groupOn(fmt.Sprint("g", i), 1, 2, 3))
	}
	r := new(riskCounter)
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			r = new(riskCounter)
			r.count(c, leaderTable{}, upExcept(1))
		}
	})
	b.Run("later", func(b *testing.B) {
		for b.Loop() {
			r.count(c, leaderTable{}, upExcept(1))
		}
	})
}
