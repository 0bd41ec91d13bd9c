package nodes_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func numbered(prefix string, count int) []string {
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprintf("%s%05d", prefix, i)
	}
	return names
}

// Many groups cost no members until somebody uses one.
func TestAddManyGroups(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		nodes := startFleet(t, 3, 3)
		ctx := withTime(t)
		names := numbered("g", 9000) // more than one command of the catalog takes
		for _, want := range []int{9000, 0} {
			if added, err := nodes[0].AddConsensusGroups(ctx, slices.Values(names), 3, counterType); err != nil || added != want {
				t.Fatalf("%d are added, %v", added, err)
			}
		}
		for _, n := range nodes {
			if got, err := get.Call(ctx, n, "g00007"); err != nil || got != 0 {
				t.Errorf("nobody has used it: %d, %v", got, err)
			}
		}
		if s, err := nodes[1].Status(ctx); err != nil || s.Groups != 9000 || s.GroupsUnused != 9000 || s.Members != 0 || s.GroupsWithoutLeader != 0 {
			t.Errorf("%+v, %v", s, err)
		}
		var callers sync.WaitGroup
		for i := range 30 { // several use the same group for the first time
			callers.Go(func() {
				if _, err := add.Call(ctx, nodes[i%3], names[i/6], 1); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		for i, name := range names[:6] {
			want := int64(6)
			if i == 5 {
				want = 0
			}
			if got, err := get.Call(ctx, nodes[i%3], name); err != nil || got != want {
				t.Errorf("group %s: %d, %v", name, got, err)
			}
		}
		if s, err := nodes[2].Status(ctx); err != nil || s.GroupsUnused != 8995 || s.Members != 15 {
			t.Errorf("%+v, %v", s, err)
		}
		page, err := nodes[0].ListGroups(ctx, fleet.GroupFilter{}, "g00003", 2)
		if err != nil || len(page) != 2 || page[0].Unused || page[0].Leader == "" || !page[1].Unused || page[1].Name != "g00005" {
			t.Errorf("%+v, %v", page, err)
		}
		if _, err := nodes[0].AddConsensusGroups(ctx, slices.Values([]string{"ok", "catalog"}), 3, counterType); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("%v", err)
		}
		if _, err := nodes[0].AddConsensusGroups(ctx, slices.Values(names), 3, counterType, fleet.Restore()); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("%v", err)
		}
	})
}

// Whatever an operator does with one group works for one that nobody has used.
func TestOperateGroupsThatNobodyHasUsed(t *testing.T) {
	t.Parallel()
	n := fleettest.Start(t, 1, counterType).Node(0)
	ctx := withTime(t)
	names := []string{"configured", "kept", "led", "removed", "scaled"}
	if _, err := n.AddConsensusGroups(ctx, slices.Values(names), 1, counterType); err != nil {
		t.Fatal(err)
	}
	if err := n.AddConsensusGroup(ctx, "led", 1, counterType); !errors.Is(err, fleet.ErrGroupExists) {
		t.Errorf("add it again: %v", err)
	}
	if err := n.EnsureConsensusGroup(ctx, "led", 1, counterType); err != nil {
		t.Error(err)
	}
	if leader, _, err := n.Leader(ctx, "led"); err != nil || leader != n.ID() {
		t.Errorf("%s leads, %v", leader, err)
	}
	if err := n.SetReplicas(ctx, "scaled", 3); err != nil {
		t.Error(err)
	}
	if g, err := n.GroupStatus(ctx, "scaled"); err != nil || !g.Unused || g.Replicas != 3 || len(g.Problems) > 0 {
		t.Errorf("%+v, %v", g, err)
	}
	if err := n.UpdateGroup(ctx, "configured", group.Config{MaxCommandBytes: 1000}); err != nil {
		t.Error(err)
	}
	if err := n.RemoveConsensusGroup(ctx, "removed"); err != nil {
		t.Error(err)
	}
	if _, err := add.Call(ctx, n, "removed", 1); !errors.Is(err, fleet.ErrNoGroup) {
		t.Errorf("call a removed group: %v", err)
	}
	if err := n.RemoveConsensusGroup(ctx, "kept", fleet.Keep()); err != nil {
		t.Error(err)
	}
	if err := n.AddConsensusGroup(ctx, "kept", 1, counterType, fleet.Restore()); err != nil {
		t.Error(err)
	}
	file, made := backUp(t, n, view.BackupOptions{})
	if made.Groups != 4 || len(made.Missing) > 0 {
		t.Errorf("%+v", made)
	}
	next := fleettest.Start(t, 1, counterType).Node(0)
	for _, already := range []int{0, 4} {
		if done := restored(t, next, view.RestoreOptions{}, file); done.Groups != 4-already || done.Already != already || len(done.Damaged) > 0 {
			t.Errorf("%+v", done)
		}
	}
	if g, err := next.GroupStatus(ctx, "scaled"); err != nil || !g.Unused || g.Replicas != 3 {
		t.Errorf("restored: %+v, %v", g, err)
	}
	if _, err := add.Call(ctx, next, "scaled", 1); err != nil {
		t.Fatal(err)
	}
	if _, err := next.Restore(ctx, bytes.NewReader(file), view.RestoreOptions{Selection: view.Selection{Names: []string{"scaled"}}}); !errors.Is(err, fleet.ErrGroupExists) {
		t.Errorf("restore a group that is in use now: %v", err)
	}
	if _, err := n.Explain(ctx, "scaled"); !errors.Is(err, fleet.ErrRefused) {
		t.Errorf("explain: %v", err)
	}
}

// A watch answers from a new state if there is no group yet, but not if a group of another type has the name.
func TestAWatchOfAnUnusedGroupOfAnotherTypeIsRefused(t *testing.T) {
	t.Parallel()
	room := newRoomType(group.OnDemand{})
	n := fleettest.Start(t, 1, room, counterType).Node(0)
	ctx := withTime(t)
	if _, err := n.AddConsensusGroups(ctx, slices.Values([]string{"counted"}), 1, counterType); err != nil {
		t.Fatal(err)
	}
	for here, err := range room.Visit.Watch(ctx, n, "counted", "ana") {
		if !errors.Is(err, group.ErrWrongType) {
			t.Errorf("ana is there %d times, %v", here, err)
		}
		break
	}
}
