package nodes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestGroupsAreFiltered(t *testing.T) {
	t.Parallel()
	type state struct{}
	rooms := group.Define("room", func() *state { return new(state) })
	n, ctx := fleettest.Start(t, 1, counterType, rooms).Node(0), withTime(t)
	for name, typ := range map[string]group.Type{"a": counterType, "a/1": rooms, "a/2": counterType, "a/3": rooms, "b": rooms} {
		if err := n.AddConsensusGroup(ctx, name, 1, typ); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		filter fleet.GroupFilter
		after  string
		limit  int
		want   string
	}{
		{fleet.GroupFilter{}, "", 9, "a a/1 a/2 a/3 b"},
		{fleet.GroupFilter{Type: "room"}, "", 9, "a/1 a/3 b"},
		{fleet.GroupFilter{Type: "room"}, "", 1, "a/1"},
		{fleet.GroupFilter{Type: "room"}, "a/1", 1, "a/3"},
		{fleet.GroupFilter{Type: "other"}, "", 9, ""},
		{fleet.GroupFilter{Prefix: "a"}, "", 2, "a a/1"},
		{fleet.GroupFilter{Prefix: "a"}, "a", 9, "a/1 a/2 a/3"},
		{fleet.GroupFilter{Prefix: "a", Type: "room"}, "", 9, "a/1 a/3"},
		{fleet.GroupFilter{Prefix: "a"}, "b", 9, ""},
	} {
		groups, err := n.ListGroups(ctx, test.filter, test.after, test.limit)
		var names []string
		for _, g := range groups {
			names = append(names, g.Name)
		}
		if got := strings.Join(names, " "); err != nil || got != test.want {
			t.Errorf("%+v after %q, limit %d: %q, %v; want %q", test.filter, test.after, test.limit, got, err, test.want)
		}
	}
	found := 0
	for g, err := range n.Groups(ctx, fleet.GroupFilter{Type: "room"}) {
		if err != nil || g.Type != "room" {
			t.Fatalf("%+v, %v", g, err)
		}
		found++
	}
	if found != 3 {
		t.Errorf("%d rooms, want 3", found)
	}
}

// A node lists the leaders of all groups, also of those that have no member on it.
func TestLeadersInTheListOfGroups(t *testing.T) {
	t.Parallel()
	f, ctx := fleettest.Start(t, 3, counterType), withTime(t)
	for i := range 6 {
		if err := f.Node(0).AddConsensusGroup(ctx, fmt.Sprint("g", i), 1, counterType); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		n := f.Node(i)
		eventually(t, n.Name()+" to list all leaders", func() bool {
			groups, err := n.ListGroups(ctx, fleet.GroupFilter{}, "", 9)
			return err == nil && len(groups) == 6 && !slices.ContainsFunc(groups, func(g view.Group) bool {
				return len(g.Members) != 1 || g.Leader != g.Members[0]
			})
		})
	}
}

// The answer about a node names only the groups that are not ready there. All others are in the list of groups.
func TestWhatIsNotReadyOnANode(t *testing.T) {
	t.Parallel()
	f, ctx := fleettest.Start(t, 3, counterType), withTime(t)
	for _, name := range []string{"a", "b", "c"} {
		if err := f.Node(0).AddConsensusGroup(ctx, name, 1, counterType); err != nil {
			t.Fatal(err)
		}
	}
	lost := f.Leader("a")
	name, left := f.Node(lost).Name(), f.Node((lost+1)%3)
	var there []string
	for g, err := range left.Groups(ctx, fleet.GroupFilter{Node: name}) {
		if err != nil {
			t.Fatal(err)
		}
		there = append(there, g.Name)
	}
	if !slices.Contains(there, "a") || len(there) == 3 {
		t.Errorf("on node %s: %v", name, there)
	}
	if d, err := left.NodeDetail(ctx, name); err != nil || d.WithoutLeader+d.Late+len(d.NotReady) > 0 || d.Members != len(there) {
		t.Errorf("a node that is ready: %+v, %v", d, err)
	}
	f.Stop(lost)
	var d view.NodeDetail
	eventually(t, "its groups have no leader", func() (ok bool) {
		var err error
		d, err = left.NodeDetail(ctx, name)
		return err == nil && d.WithoutLeader == len(there)
	})
	if len(d.NotReady) != len(there) || d.NotReady[0].Group != "a" || d.NotReady[0].Reason != "it has no leader" {
		t.Errorf("%+v", d.NotReady)
	}
	if d, err := left.NodeDetail(ctx, left.Name()); err != nil || d.WithoutLeader > 0 {
		t.Errorf("a node that is still there: %+v, %v", d, err)
	}
}
