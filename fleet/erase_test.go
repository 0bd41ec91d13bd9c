package fleet_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A dossier keeps a value in each place that an object has.
type (
	dossier     struct{ Value []byte }
	dossierRow  struct{ Value []byte }
	dossierNote struct {
		Place string
		Value []byte // nil deletes it
	}
)

var (
	dossiers     = group.DefineObject("dossier", func() *dossier { return new(dossier) })
	dossierRows  = group.Table(dossiers, "rows", func(dossierRow) int { return 1 })
	dossierItems = group.Stream[[]byte](dossiers, "items").KeepLast(1)
	dossierDrop  = group.Command(dossiers, "drop", func(*dossier, []byte) (group.None, error) { return group.None{}, nil })
	dossierValue = group.Query(dossiers, "value", func(d *dossier, _ group.None) ([]byte, error) { return d.Value, nil })
	dossierPut   = group.CommandWithMeta(dossiers, "put", func(m group.Meta, d *dossier, n dossierNote) (_ group.None, err error) {
		switch {
		case n.Place == "state":
			d.Value = n.Value
		case n.Place == "row" && n.Value == nil:
			_, err = dossierRows.In(m).Delete(1)
		case n.Place == "row":
			err = dossierRows.In(m).Put(dossierRow{n.Value})
		case n.Place == "stream":
			_, err = dossierItems.In(m).Append(n.Value)
		case n.Place == "timer" && n.Value == nil:
			dossierDrop.Cancel(m, "later")
		case n.Place == "timer":
			err = dossierDrop.Schedule(m, "later", m.Time.Add(1000*time.Hour), n.Value)
		case n.Place == "message":
			err = dossierDrop.Send(m, "receiver", n.Value)
		case n.Place == "end":
			group.End(m)
		}
		return group.None{}, err
	})
	dossierPlaces = []string{"state", "row", "stream", "timer", "message"}
)

// marked returns an incompressible value that begins with a label.
func marked(label string, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(label))).Read(b)
	return append([]byte("MARK<"+label+">"), b...)
}

// erasing is a fleet with data folders.
type erasing struct {
	*fleettest.Fleet
	t    *testing.T
	dirs []string
}

func startErasing(t *testing.T, nodes int) *erasing {
	e, configs := &erasing{t: t}, make([]fleet.Config, nodes)
	for i := range configs {
		e.dirs = append(e.dirs, t.TempDir())
		configs[i] = fleet.Config{DataDir: e.dirs[i], Types: []group.Type{dossiers, pageType},
			Defaults: group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}}
	}
	e.Fleet = fleettest.StartWith(t, configs...)
	return e
}

func (e *erasing) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *erasing) add(names ...string) {
	e.t.Helper()
	for _, name := range names {
		e.must(e.Node(0).AddConsensusGroup(e.t.Context(), name, 3, dossiers))
	}
}

func (e *erasing) put(name, place string, value []byte) {
	e.t.Helper()
	_, err := dossierPut.Call(e.t.Context(), e.Node(0), name, dossierNote{place, value})
	e.must(err)
}

func (e *erasing) awaitUnloaded(names ...string) {
	e.t.Helper()
	for _, name := range names {
		eventually(e.t, name+" is unloaded", func() bool { s, _ := e.Node(0).GroupStatus(e.t.Context(), name); return s.Unloaded })
	}
}

// expect checks that the files of some nodes have exactly the values with these labels.
func (e *erasing) expect(dirs []string, want ...string) {
	e.t.Helper()
	found := make(map[string]string)
	var content bytes.Buffer
	for _, dir := range dirs {
		e.must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			content.Reset()
			if f, err := os.Open(path); err == nil { // else the node has just removed it
				_, _ = content.ReadFrom(f)
				f.Close()
			}
			for _, rest := range bytes.Split(content.Bytes(), []byte("MARK<"))[1:] {
				label, _, _ := bytes.Cut(rest, []byte(">"))
				found[string(label)] = path
			}
			return err
		}))
	}
	for _, label := range want {
		if found[label] == "" {
			e.t.Errorf("no file has %q", label)
		}
	}
	for label, path := range found {
		if !slices.Contains(want, label) {
			e.t.Errorf("%s has %.40q", path, label)
		}
	}
}

func TestEraseLeavesNothingThatWasDeleted(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e, ctx := startErasing(t, 3), t.Context()
		var labels []string
		mark := func(label string, size int) []byte { labels = append(labels, label); return marked(label, size) }
		names := []string{"deleted", "overwritten", "unloaded", "large", "removed", "ended"}
		e.add("receiver")
		e.add(names...)
		for _, name := range names {
			for _, place := range dossierPlaces {
				e.put(name, place, mark(name+" "+place, 200))
			}
		}
		e.put("large", "state", mark("live", 100<<10)) // its snapshot is a file, and it is unloaded with a log
		e.must(e.Node(0).AddConsensusGroup(ctx, "machine", 3, pageType))
		_, err := write.Call(ctx, e.Node(0), "machine", mark("machine", 200))
		e.must(err)
		e.awaitUnloaded(names...)
		for _, file := range []string{"wal/0000000000000000.wal.damaged", "calls/crash-1.txt", "node.db.new", "snapshots/0000000000000063-1-0-0000000000000001.snap.tmp"} {
			e.must(os.WriteFile(filepath.Join(e.dirs[1], file), mark(file, 200), 0o600))
		}

		for _, place := range dossierPlaces[:4] {
			if e.put("unloaded", place, nil); place != "state" {
				e.put("large", place, nil)
			}
		}
		e.awaitUnloaded("unloaded", "large")
		for _, place := range dossierPlaces[:4] {
			e.put("deleted", place, nil)
			e.put("overwritten", place, []byte("new"))
		}
		_, err = write.Call(ctx, e.Node(0), "machine", []byte("new"))
		e.must(err)
		e.must(e.Node(0).RemoveConsensusGroup(ctx, "removed"))
		e.put("ended", "end", nil)
		e.expect(e.dirs, labels...)

		erased := make(chan error, 1)
		go func() { erased <- e.Node(1).Erase(ctx) }()
		for len(erased) == 0 { // the fleet serves meanwhile
			e.put("overwritten", "state", []byte(time.Now().String()))
			time.Sleep(500 * time.Millisecond)
		}
		e.must(<-erased)
		e.expect(e.dirs, "live")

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
		e.add("a", "b")
		e.put("a", "row", marked("secret", 200))
		e.put("b", "row", marked("secret", 200))
		e.must(e.Node(3).Deactivate(ctx, nil))
		e.awaitUnloaded("a", "b")
		e.Stop(2)
		e.put("a", "row", nil)
		e.must(e.Node(0).RemoveConsensusGroup(ctx, "b"))
		if err := e.Node(0).Erase(ctx); !errors.Is(err, fleet.ErrEraseIncomplete) || !strings.Contains(err.Error(), "node n2") {
			t.Fatalf("with a node down: %v", err)
		}
		e.expect([]string{e.dirs[0], e.dirs[1], e.dirs[3]})
		e.expect(e.dirs[2:3], "secret")
		e.Start(2)
		eventually(t, "the erase is complete", func() bool { p, _ := e.Node(0).EraseProgress(ctx); return p.Completed == 1 })
		e.expect(e.dirs)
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
		e.add("sender", "receiver", "archive")
		e.put("archive", "state", marked("before the archive", 200))
		e.put("archive", "state", nil)
		e.put("archive", "row", marked("archived", 200))
		e.must(e.Node(0).RemoveConsensusGroup(ctx, "archive", fleet.Keep()))
		e.put("receiver", "state", marked("copy", 200))
		_, err := e.Node(0).Backup(ctx, &duringBackup{func() {
			e.put("sender", "message", nil)
			time.Sleep(time.Minute) // until the sender has closed its stream: any later request would drop the copy
		}}, view.BackupOptions{})
		e.must(err)
		e.put("receiver", "state", nil)
		e.awaitUnloaded("receiver")
		e.must(e.Node(0).Erase(ctx))
		e.expect(e.dirs, "archived")
	})
}

func TestErasesOnAScheduleLoadNoIdleGroup(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := fleet.Config{Types: []group.Type{dossiers}, EraseEvery: 10 * time.Second, Defaults: group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}}
		e := &erasing{Fleet: fleettest.StartWith(t, c, c, c), t: t}
		e.add("idle")
		e.put("idle", "state", []byte("kept"))
		e.awaitUnloaded("idle")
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
		e.must(e.Node(1).Deactivate(ctx, nil))
		e.add("sender", "receiver")
		e.put("receiver", "state", marked("copy", 200))
		erased := make(chan error, 1)
		_, err := e.Node(0).Backup(ctx, &duringBackup{func() {
			e.put("sender", "message", nil)
			time.Sleep(time.Second)
			e.put("receiver", "state", nil)
			go func() { erased <- e.Node(0).Erase(ctx) }()
			eventually(t, "n1 is done", func() bool { p, _ := e.Node(0).EraseProgress(ctx); return len(p.Nodes) == 2 && p.Nodes[1].Done })
			e.must(e.Node(1).Activate(ctx, "other"))
			time.Sleep(20 * time.Second)
			e.expect(e.dirs[1:], "copy")
		}}, view.BackupOptions{})
		e.must(err)
		e.must(<-erased)
		e.expect(e.dirs)
	})
}
