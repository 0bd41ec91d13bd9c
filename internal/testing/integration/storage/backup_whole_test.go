package storage_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The folder goes back, and the group reaches the index of the base again with another state.
func TestHazard63_ABackupSinceTheFolderWentBack(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		dir, copied := t.TempDir(), t.TempDir()
		f := fleettest.StartWith(t, fleet.Config{DataDir: dir, Types: []group.Type{counterType}})
		noErrors(t, f.Node(0).AddConsensusGroup(t.Context(), "g", 1, counterType))
		mustAdd(t, f.Node(0), "g", 1, 1)
		f.Stop(0)
		noErrors(t, os.CopyFS(copied, os.DirFS(dir)))
		f.Start(0)
		mustAdd(t, f.Node(0), "g", 10, 11)
		full, _ := backUp(t, f.Node(0), view.BackupOptions{})
		f.Stop(0)
		noErrors(t, os.RemoveAll(dir), os.Rename(copied, dir))
		f.Start(0)
		mustAdd(t, f.Node(0), "g", 20, 21)
		changed, _ := backUp(t, f.Node(0), view.BackupOptions{Since: bytes.NewReader(full)})
		restored(t, f.Node(0), view.RestoreOptions{Selection: view.Selection{Names: []string{"g"}}, As: "copy"}, changed, full)
		counts(t, f.Node(0), map[string]int64{"copy": 21})
	})
}

// afterHead calls a function when a backup has listed its groups, and has read none.
type afterHead struct {
	io.Writer
	once sync.Once
	do   func()
}

func (w *afterHead) Write(b []byte) (int, error) {
	w.once.Do(w.do)
	return w.Writer.Write(b)
}

func TestHazard63_ABackupFollowsGroupsThatAreReplaced(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), fleettest.Start(t, 1, counterType).Node(0)
	for _, name := range []string{"living", "kept", "removed"} {
		noErrors(t, n.AddConsensusGroup(ctx, name, 1, counterType))
		mustAdd(t, n, name, 7, 7)
	}
	noErrors(t, n.RemoveConsensusGroup(ctx, "kept", fleet.Keep()))
	var file bytes.Buffer
	made, err := n.Backup(ctx, &afterHead{Writer: &file, do: func() {
		noErrors(t, n.RemoveConsensusGroup(ctx, "removed"), n.RemoveConsensusGroup(ctx, "living", fleet.Keep()),
			n.AddConsensusGroup(ctx, "living", 1, counterType, fleet.Restore()), n.AddConsensusGroup(ctx, "kept", 1, counterType, fleet.Restore()))
	}}, view.BackupOptions{})
	if err != nil || made.Groups != 2 || len(made.Missing) > 0 {
		t.Fatalf("%+v, %v", made, err)
	}
	next := fleettest.Start(t, 1, counterType).Node(0)
	restored(t, next, view.RestoreOptions{}, file.Bytes())
	noErrors(t, next.AddConsensusGroup(ctx, "kept", 1, counterType, fleet.Restore()))
	counts(t, next, map[string]int64{"living": 7, "kept": 7})
}

// Two of three copies are damaged, among them the leader's. Later a node is down, and the other group is still known to be unchanged.
func TestHazard63_ABackupNeedsOneGoodCopyAndAMajority(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		ctx, value := t.Context(), strings.Repeat("v", 100_000)
		configs, registries := make([]fleet.Config, 3), make([]*prometheus.Registry, 3)
		for i := range configs {
			registries[i] = prometheus.NewRegistry()
			configs[i] = fleet.Config{DataDir: t.TempDir(), Types: []group.Type{kv.Type, counterType}, Registerer: registries[i],
				Defaults: group.Config{SleepAfter: 200 * time.Millisecond, UnloadAfter: time.Millisecond}}
		}
		f := fleettest.StartWith(t, configs...)
		_, err := kv.Put.Call(ctx, f.Node(0), "g", kv.PutArgument{Key: "k", Value: value})
		noErrors(t, err, f.Node(0).AddConsensusGroup(ctx, "quiet", 3, counterType))
		leader := f.Leader("g")
		for _, r := range registries { // a member with its state in memory would not notice the damage, and could give the group a majority
			eventually(t, "both members of the node are unloaded", func() bool { return unloadedMembers(t, r) == 2 })
		}
		snapshotOf := func(node int) (file string) {
			eventually(t, "the member has a snapshot", func() bool {
				files, _ := filepath.Glob(filepath.Join(configs[node].DataDir, "snapshots", "*.snap"))
				file = strings.Join(files, "")
				return len(files) == 1
			})
			return file
		}
		for _, file := range []string{snapshotOf(leader), snapshotOf((leader + 1) % 3)} {
			b, err := os.ReadFile(file)
			noErrors(t, err)
			b[len(b)/2] ^= 1
			noErrors(t, os.WriteFile(file, b, 0o600))
		}
		file, made := backUp(t, f.Node(leader), view.BackupOptions{})
		if len(made.Missing) > 0 {
			t.Fatalf("%+v", made.Missing)
		}
		restored(t, f.Node(0), view.RestoreOptions{Selection: view.Selection{Names: []string{"g"}}, As: "copy"}, file)
		if got, err := kv.Get.Call(ctx, f.Node(0), "copy", kv.KeyArgument{Key: "k"}); err != nil || got.Value != value {
			t.Errorf("%d bytes, %v", len(got.Value), err)
		}

		down, quiet := (f.Leader("quiet")+1)%3, view.Selection{Names: []string{"quiet"}}
		n := f.Node((down + 1) % 3)
		f.Stop(down)
		eventually(t, "the group is unchanged", func() bool { // an election changes it
			full, _ := backUp(t, n, view.BackupOptions{Selection: quiet})
			_, made := backUp(t, n, view.BackupOptions{Selection: quiet, Since: bytes.NewReader(full)})
			return made.Unchanged == 1
		})
	})
}

func TestHazard63_EachRestoreOfOneBackupGivesHigherTokens(t *testing.T) {
	t.Parallel()
	var file []byte
	var last lock.Token
	for round := range 4 {
		f := fleettest.Start(t, 1, lock.Type)
		if round > 0 {
			restored(t, f.Node(0), view.RestoreOptions{}, file)
		}
		got, err := lock.Acquire.Call(t.Context(), f.Node(0), "l", lock.AcquireArgument{Owner: "ana", TTLMillis: 60_000})
		if err != nil || got.Token <= last {
			t.Fatalf("fleet %d gives %s after %s: %v", round, got.Token, last, err)
		}
		last = got.Token
		_, err = lock.Release.Call(t.Context(), f.Node(0), "l", lock.ReleaseArgument{Token: last})
		noErrors(t, err)
		if round < 2 { // the last two fleets come from the backup of a restored one
			file, _ = backUp(t, f.Node(0), view.BackupOptions{})
		}
		f.Stop(0)
	}
}

func unloadedMembers(t *testing.T, r *prometheus.Registry) float64 {
	families, err := r.Gather()
	noErrors(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "raftfleet_hosted_members" && m.GetLabel()[0].GetValue() == "unloaded" {
				return m.GetGauge().GetValue()
			}
		}
	}
	return 0
}
