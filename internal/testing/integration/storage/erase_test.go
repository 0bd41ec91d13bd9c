package storage_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// marked returns an incompressible value that begins with a label.
func marked(label string, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(label))).Read(b)
	return append([]byte("MARK<"+label+">"), b...)
}

func startErasing(t *testing.T, nodes int) *erasing {
	e, configs := &erasing{T: t}, make([]fleet.Config, nodes)
	for i := range configs {
		e.Dirs = append(e.Dirs, t.TempDir())
		configs[i] = fleet.Config{DataDir: e.Dirs[i], Types: []group.Type{dossiers, pageType},
			Defaults: group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}}
	}
	e.Fleet = fleettest.StartWith(t, configs...)
	return e
}

func TestEraseLeavesNothingThatWasDeleted(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 3), t.Context()
		var labels []string
		mark := func(label string, size int) []byte { labels = append(labels, label); return marked(label, size) }
		names := []string{"deleted", "overwritten", "unloaded", "large", "removed", "ended"}
		e.Add("receiver")
		e.Add(names...)
		for _, name := range names {
			for _, place := range dossierPlaces {
				e.Put(name, place, mark(name+" "+place, 200))
			}
		}
		e.Put("large", "state", mark("live", 100<<10)) // its snapshot is a file, and it is unloaded with a log
		e.Must(e.Node(0).AddConsensusGroup(ctx, "machine", 3, pageType))
		_, err := write.Call(ctx, e.Node(0), "machine", mark("machine", 200))
		e.Must(err)
		e.AwaitUnloaded(names...)
		for _, file := range []string{"wal/0000000000000000.wal.damaged", "calls/crash-1.txt", "node.db.new", "snapshots/0000000000000063-1-0-0000000000000001.snap.tmp"} {
			e.Must(os.WriteFile(filepath.Join(e.Dirs[1], file), mark(file, 200), 0o600))
		}

		for _, place := range dossierPlaces[:4] {
			if e.Put("unloaded", place, nil); place != "state" {
				e.Put("large", place, nil)
			}
		}
		e.AwaitUnloaded("unloaded", "large")
		for _, place := range dossierPlaces[:4] {
			e.Put("deleted", place, nil)
			e.Put("overwritten", place, []byte("new"))
		}
		_, err = write.Call(ctx, e.Node(0), "machine", []byte("new"))
		e.Must(err)
		e.Must(e.Node(0).RemoveConsensusGroup(ctx, "removed"))
		e.Put("ended", "end", nil)
		e.Expect(e.Dirs, labels...)

		erased := make(chan error, 1)
		go func() { erased <- e.Node(1).Erase(ctx) }()
		for len(erased) == 0 { // the fleet serves meanwhile
			e.Put("overwritten", "state", []byte(time.Now().String()))
			time.Sleep(500 * time.Millisecond)
		}
		e.Must(<-erased)
		e.Expect(e.Dirs, "live")

		e.Stop(0, 1, 2)
		e.Start(0, 1, 2)
		if got, err := dossierValue.Call(ctx, e.Node(2), "large", group.None{}); err != nil || !bytes.Equal(got, marked("live", 100<<10)) {
			t.Errorf("after a restart: %d bytes, %v", len(got), err)
		}
	})
}

// The node also misses the delete, and another one has given its member away.
func TestANodeThatWasDownErasesWhenItReturns(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 4), t.Context()
		e.Add("a", "b")
		e.Put("a", "row", marked("secret", 200))
		e.Put("b", "row", marked("secret", 200))
		e.Must(e.Node(3).Deactivate(ctx, nil))
		e.AwaitUnloaded("a", "b")
		e.Stop(2)
		e.Put("a", "row", nil)
		e.Must(e.Node(0).RemoveConsensusGroup(ctx, "b"))
		if err := e.Node(0).Erase(ctx); !errors.Is(err, fleet.ErrEraseIncomplete) || !strings.Contains(err.Error(), "node n2") {
			t.Fatalf("with a node down: %v", err)
		}
		e.Expect([]string{e.Dirs[0], e.Dirs[1], e.Dirs[3]})
		e.Expect(e.Dirs[2:3], "secret")
		e.Start(2)
		eventually(t, "the erase is complete", func() bool { p, _ := e.Node(0).EraseProgress(ctx); return p.Completed == 1 })
		e.Expect(e.Dirs)
	})
}

// duringBackup is a writer that does something when a backup has begun.
type duringBackup struct{ do func() }

func (w *duringBackup) Write(b []byte) (int, error) {
	if do := w.do; do != nil {
		w.do = nil
		do()
	}
	return io.Discard.Write(b)
}

func TestEraseDropsCopiesForBackupsAndKeepsArchives(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 3), t.Context()
		e.Add("sender", "receiver", "archive")
		e.Put("archive", "state", marked("before the archive", 200))
		e.Put("archive", "state", nil)
		e.Put("archive", "row", marked("archived", 200))
		e.Must(e.Node(0).RemoveConsensusGroup(ctx, "archive", fleet.Keep()))
		e.Put("receiver", "state", marked("copy", 200))
		_, err := e.Node(0).Backup(ctx, &duringBackup{func() {
			e.Put("sender", "message", nil)
			time.Sleep(time.Minute) // until the sender has closed its stream: any later request would drop the copy
		}}, view.BackupOptions{})
		e.Must(err)
		e.Put("receiver", "state", nil)
		e.AwaitUnloaded("receiver")
		e.Must(e.Node(0).Erase(ctx))
		e.Expect(e.Dirs, "archived")
	})
}

func TestErasesOnAScheduleLoadNoIdleGroup(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := fleet.Config{Types: []group.Type{dossiers}, EraseEvery: 10 * time.Second, Defaults: group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}}
		e := &erasing{Fleet: fleettest.StartWith(t, c, c, c), T: t}
		e.Add("idle")
		e.Put("idle", "state", []byte("kept"))
		e.AwaitUnloaded("idle")
		for range 50 {
			time.Sleep(500 * time.Millisecond)
			if s, err := e.Node(0).GroupStatus(t.Context(), "idle"); err != nil || !s.Unloaded {
				t.Fatalf("the group is loaded: %v", err)
			}
		}
		if p, err := e.Node(0).EraseProgress(t.Context()); err != nil || p.Completed < 2 || p.Completed > 4 {
			t.Errorf("after 25 s: %+v, %v", p, err)
		}
	})
}

// A node that is done gets a member from one that could not erase yet, because a backup kept its group's old state.
func TestAMemberThatMovesDuringAnEraseLeavesNothing(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 2), t.Context()
		e.Must(e.Node(1).Deactivate(ctx, nil))
		e.Add("sender", "receiver")
		e.Put("receiver", "state", marked("copy", 200))
		erased := make(chan error, 1)
		_, err := e.Node(0).Backup(ctx, &duringBackup{func() {
			e.Put("sender", "message", nil)
			time.Sleep(time.Second)
			e.Put("receiver", "state", nil)
			go func() { erased <- e.Node(0).Erase(ctx) }()
			eventually(t, "n1 is done", func() bool { p, _ := e.Node(0).EraseProgress(ctx); return len(p.Nodes) == 2 && p.Nodes[1].Done })
			e.Must(e.Node(1).Activate(ctx, "other"))
			time.Sleep(20 * time.Second)
			e.Expect(e.Dirs[1:], "copy")
		}}, view.BackupOptions{})
		e.Must(err)
		e.Must(<-erased)
		e.Expect(e.Dirs)
	})
}

// A group that begins with the state of another one may have that group's copy for a backup, whose index says nothing.
func TestAnEraseRemovesTheCopyThatARestoredArchiveHasBroughtAlong(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 1), t.Context()
		e.Add("sender", "receiver")
		for range 30 {
			e.Put("receiver", "state", marked("copy", 200))
		}
		_, err := e.Node(0).Backup(ctx, &duringBackup{func() {
			e.Put("sender", "message", nil)
			time.Sleep(time.Second)
			e.Must(e.Node(0).RemoveConsensusGroup(ctx, "sender", fleet.ForceRemoval()))
			e.Must(e.Node(0).RemoveConsensusGroup(ctx, "receiver", fleet.Keep(), fleet.ForceRemoval()))
		}}, view.BackupOptions{})
		e.Must(err)
		e.Must(e.Node(0).AddConsensusGroup(ctx, "receiver", 1, testbed.Dossiers, fleet.Restore()))
		e.Put("receiver", "state", nil)
		e.Must(e.Node(0).Erase(ctx))
		e.Expect(e.Dirs)
	})
}
