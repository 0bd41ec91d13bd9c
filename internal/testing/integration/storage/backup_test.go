package storage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
)

func counts(t *testing.T, n *fleet.Node, want map[string]int64) {
	t.Helper()
	for name, value := range want {
		if got, err := get.Call(t.Context(), n, name); err != nil || got != value {
			t.Errorf("%s is %d, %v; want %d", name, got, err, value)
		}
	}
}

func TestAFleetIsRestoredFromBackups(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	old := fleettest.Start(t, 1, counterType).Node(0)
	for i := range 3 {
		name := fmt.Sprintf("g%d", i)
		if err := old.AddConsensusGroup(ctx, name, 1, counterType); err != nil {
			t.Fatal(err)
		}
		if _, err := add.Call(ctx, old, name, int64(i)+5); err != nil {
			t.Fatal(err)
		}
	}
	if err := old.RemoveConsensusGroup(ctx, "g0", fleet.Keep()); err != nil {
		t.Fatal(err)
	}
	if err := old.AddConsensusGroup(ctx, "g0", 1, counterType); err != nil {
		t.Fatal(err)
	}
	if _, err := old.AddConsensusGroups(ctx, slices.Values([]string{"unused"}), 1, counterType); err != nil {
		t.Fatal(err)
	}
	full, _ := backUp(t, old, view.BackupOptions{})

	if _, err := add.Call(ctx, old, "g1", 10); err != nil {
		t.Fatal(err)
	}
	if err := old.RemoveConsensusGroup(ctx, "g2"); err != nil {
		t.Fatal(err)
	}
	changed, made := backUp(t, old, view.BackupOptions{Since: bytes.NewReader(full)})
	if made.Groups != 4 || made.Unchanged != 2 { // g0 and its archive
		t.Errorf("%+v", made)
	}
	next := fleettest.Start(t, 1, counterType).Node(0)
	// Programs that start may have added their groups, but nobody has used them.
	if _, err := next.AddConsensusGroups(ctx, slices.Values([]string{"g1"}), 1, counterType); err != nil {
		t.Fatal(err)
	}
	if done := restored(t, next, view.RestoreOptions{}, changed, full); done.Groups != 4 {
		t.Errorf("%+v", done)
	}
	counts(t, next, map[string]int64{"g0": 0, "g1": 16})
	if _, err := get.Call(ctx, next, "g2"); !errors.Is(err, fleet.ErrNoGroup) {
		t.Errorf("a group that was removed is back: %v", err)
	}

	// Repeating a restore changes nothing, and nothing replaces a living group.
	if done := restored(t, next, view.RestoreOptions{Selection: view.Selection{Names: []string{"g0", "g1"}}}, changed, full); done.Already != 2 {
		t.Errorf("%+v", done)
	}
	if _, err := next.Restore(ctx, bytes.NewReader(full), view.RestoreOptions{}); !errors.Is(err, fleet.ErrRefused) {
		t.Errorf("a backup is restored into a fleet that is in use: %v", err)
	}
	if _, err := next.Restore(ctx, bytes.NewReader(full), view.RestoreOptions{Selection: view.Selection{Names: []string{"g1"}}}); !errors.Is(err, fleet.ErrGroupExists) {
		t.Errorf("a backup replaces a living group: %v", err)
	}
	if _, err := add.Call(ctx, next, "unused", 1); err != nil {
		t.Fatal(err)
	}
	if _, err := next.Restore(ctx, bytes.NewReader(full), view.RestoreOptions{Selection: view.Selection{Names: []string{"unused"}}}); !errors.Is(err, fleet.ErrGroupExists) {
		t.Errorf("a group that nobody had used is restored, and now it is in use: %v", err)
	}
	one := view.RestoreOptions{Selection: view.Selection{Names: []string{"g1"}}, As: "catalog"}
	if _, err := next.Restore(ctx, bytes.NewReader(full), one); !errors.Is(err, group.ErrInvalidArgument) {
		t.Errorf("a group is restored under the name of the catalog: %v", err)
	}
	one.As = "g1 of yesterday"
	restored(t, next, one, full)
	counts(t, next, map[string]int64{"g1": 16, "g1 of yesterday": 6})

	// The state that was kept of the first g0 is there too.
	if err := next.RemoveConsensusGroup(ctx, "g0"); err != nil {
		t.Fatal(err)
	}
	if err := next.AddConsensusGroup(ctx, "g0", 1, counterType, fleet.Restore()); err != nil {
		t.Fatal(err)
	}
	counts(t, next, map[string]int64{"g0": 5})
}

func TestABackupEndsWithItsContext(t *testing.T) {
	t.Parallel()
	n := fleettest.Start(t, 1, counterType).Node(0)
	if err := n.AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := n.Backup(ctx, io.Discard, view.BackupOptions{}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// A state that does not fit into a buffer is copied from node to node as it is read. Groups that sleep stay asleep.
func TestALargeStateAndASleepingGroupAreBackedUp(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		ctx := t.Context()
		f := fleettest.Start(t, 3, counterType, kv.Type)
		n, value := f.Node(0), strings.Repeat("v", 900_000)
		if err := n.AddConsensusGroup(ctx, "asleep", 3, counterType, fleet.WithConfig(group.Config{SleepAfter: time.Second, UnloadAfter: time.Millisecond})); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			if _, err := kv.Put.Call(ctx, n, "large", kv.PutArgument{Key: fmt.Sprint(i), Value: value}); err != nil {
				t.Fatal(err)
			}
		}
		asleep := func() bool {
			s, err := n.GroupStatus(ctx, "asleep")
			return err == nil && s.Asleep
		}
		eventually(t, "the group sleeps", asleep)
		file, made := backUp(t, n, view.BackupOptions{})
		if made.Groups != 2 || made.Bytes < 3*900_000 {
			t.Errorf("%+v", made)
		}
		if s, err := n.GroupStatus(ctx, "asleep"); err != nil || !s.Asleep {
			t.Errorf("the backup has woken the group: %+v, %v", s, err)
		}
		restored(t, n, view.RestoreOptions{Selection: view.Selection{Names: []string{"large"}}, As: "copy"}, file)
		for i := range 3 {
			if got, err := kv.Get.Call(ctx, f.Node(i), "copy", kv.KeyArgument{Key: fmt.Sprint(i)}); err != nil || got.Value != value {
				t.Errorf("key %d has %d bytes: %v", i, len(got.Value), err)
			}
		}
		// If the leader of an unloaded group is gone, the backup makes the others elect one, as a call does.
		leader := f.Leader("asleep")
		eventually(t, "the group is unloaded", func() bool {
			s, err := f.Node(leader).GroupStatus(ctx, "asleep")
			return err == nil && s.Unloaded
		})
		f.Stop(leader)
		if _, made = backUp(t, f.Node((leader+1)%3), view.BackupOptions{}); len(made.Missing) > 0 {
			t.Errorf("%+v", made.Missing)
		}
	})
}
