package fleet_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// rest waits in virtual time until moves have ended and the groups are unloaded.
func rest() { time.Sleep(15 * time.Second) }

func fillBoxes(t *testing.T, n *fleet.Node, replicas int, names ...string) {
	t.Helper()
	_, err := n.AddConsensusGroups(t.Context(), slices.Values(names), replicas, boxes)
	noErrors(t, err)
	for _, name := range names {
		_, err := boxAdd.Call(t.Context(), n, name, 1)
		noErrors(t, err)
	}
}

// mustList fails unless the newest file lists exactly these groups.
func (g *generation) mustList(t *testing.T, want ...string) {
	t.Helper()
	_, entries, err := backup.ReadList(bytes.NewReader(g.files))
	noErrors(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the increment lists %+v, want %v", entries, want)
	}
}

func TestHazard489_AnIncrementHasOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := startBoxes(t, 3)
		n := f.Node(0)
		fillBoxes(t, n, 3, "a", "b", "archived", "removed")
		noErrors(t, n.RemoveConsensusGroup(t.Context(), "archived", fleet.Keep()))
		_, err := n.AddConsensusGroups(t.Context(), slices.Values([]string{"u", "v"}), 3, boxes)
		noErrors(t, err, transact(t.Context(), n,
			registerBook.On("x", registerRow{1, 1}), registerBook.On("y", registerRow{1, -1})))
		rest()
		full := backUpSince(t, n, nil, false)
		g := linkOn(t, f.Node(1), linkOn(t, n, nil))
		g.mustList(t)
		if g.newest > 800 || g.Groups != 8 || g.Unchanged != 6 || g.Bytes != full.Bytes {
			t.Errorf("an idle increment has %d bytes, and says %+v", g.newest, g.Backup)
		}

		fillBoxes(t, n, 3, "a", "new")
		noErrors(t, n.RemoveConsensusGroup(t.Context(), "removed"))
		rest()
		since, now := backUpSince(t, n, full, false), backUpSince(t, n, nil, false)
		since.mustList(t, "a", "new", "new", "removed")
		if since.Groups != 8 || since.Unchanged != 4 || since.Bytes != now.Bytes {
			t.Errorf("the increment says %+v, and a full backup %+v", since.Backup, now.Backup)
		}

		// The other nodes answer for one that is down, and for the catalog's changes before a restart.
		f.Stop(2)
		rest()
		g = linkOn(t, n, linkOn(t, n, g))
		g.mustList(t)
		noErrors(t, n.RemoveConsensusGroup(t.Context(), "u"))
		f.Start(2)
		rest()
		g = linkOn(t, f.Node(2), g)
		if slices.Contains(g.written(t), "b") {
			t.Errorf("the increment after a restart has %v", g.written(t))
		}
		g.mustBeCurrent(t, n)
		linkOn(t, n, g).mustList(t)
	})
}

func TestHazard489_AChangeOutlastsTheJournalsThatHadIt(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := startBoxes(t, 3)
		fillBoxes(t, f.Node(0), 1, "alone", "same")
		rest()
		full := backUpSince(t, f.Node(0), nil, false)
		g := backUpSince(t, f.Node(0), full, false)
		fillBoxes(t, f.Node(0), 1, "alone")
		host := f.Leader("alone")
		rest()
		f.Stop(host)
		f.Start(host)
		rest()
		for range 5 { // the positions of the new process overtake those of the old one
			linkOn(t, f.Node(host), nil)
		}
		n := f.Node((host + 1) % 3)
		backUpSince(t, n, g, false).mustBeCurrent(t, n)

		// With the whole list, the states can be compared. An excerpt does not have it.
		var excerpt bytes.Buffer
		noErrors(t, full.parent.WriteExcerpt(&excerpt))
		_, err := n.Backup(t.Context(), io.Discard, view.BackupOptions{Since: &excerpt})
		if err == nil || !strings.Contains(err.Error(), backup.ErrNeedsList.Error()) {
			t.Errorf("a backup on an excerpt: %v", err)
		}
		f.Stop(0, 1, 2)
		f.Start(0, 1, 2)
		rest()
		g = backUpSince(t, f.Node(0), g, true)
		g.mustBeCurrent(t, f.Node(0))
		if !slices.Equal(g.written(t), []string{"alone"}) {
			t.Errorf("after a restart of all nodes, the increment has %v", g.written(t))
		}
	})
}

// A payment between the cut and the positions is in no later journal, and not in the states that were saved for the
// cut.
func TestHazard489_AStateThatWasSavedForTheCutIsReadAgain(t *testing.T) {
	t.Parallel()
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		var n *fleet.Node
		var armed atomic.Bool
		pay := func(row int) {
			noErrors(t, transact(t.Context(), n,
				registerBook.On("x", registerRow{row, 1}), registerBook.On("y", registerRow{row, -1})))
			time.Sleep(time.Second)
		}
		parts := deps.Node{Wire: network.Wire(0), Gossip: network.Gossip(0), AsksItself: func(_ context.Context, b []byte) {
			var r control.Request
			forwarded := rpc.Operation(b[0]) == rpc.OpForward && rpc.DecodeBody(b[1:], &r) == nil
			if forwarded && r.Journal != nil && armed.Swap(false) {
				pay(2)
			}
		}}
		cfg := testbed.Config(t, "alone")
		cfg.Types, cfg.Admin = []group.Type{registers}, ""
		n, err := testbed.OpenWithSmallLog(t.Context(), cfg, parts)
		noErrors(t, err)
		defer func() { noErrors(t, n.Close()) }()
		noErrors(t, n.Activate(t.Context(), "z"))
		pay(1)
		g := linkOn(t, n, nil)
		armed.Store(true)
		if g = linkOn(t, n, g); len(g.parent.Unsettled()) != 2 {
			t.Fatalf("the increment has saved no states: %+v", g.parent.Entries)
		}
		linkOn(t, n, g).mustBeCurrent(t, n)
	})
}

// brokenAfter fails when a restore has got some of a file, and has had the time to add it.
type brokenAfter struct{}

func (brokenAfter) Read([]byte) (int, error) {
	time.Sleep(5 * time.Second)
	return 0, io.ErrClosedPipe
}

func TestHazard489_IncrementsFollowARestore(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		n, ctx := startBoxes(t, 1).Node(0), t.Context()
		fillBoxes(t, n, 1, "lost/a", "other")
		full := backUpSince(t, n, nil, false)
		fillBoxes(t, n, 1, "lost/b")
		both := backUpSince(t, n, full, false)
		noErrors(t, n.RemoveConsensusGroup(ctx, "lost/a"), n.RemoveConsensusGroup(ctx, "lost/b"))
		g := linkOn(t, n, linkOn(t, n, nil))

		o := view.RestoreOptions{Selection: view.Selection{Prefix: "lost/"}, PauseEffects: true}
		if _, err := n.Restore(ctx, io.MultiReader(bytes.NewReader(both.files[:both.newest]), brokenAfter{}), o); err == nil {
			t.Fatal("half of a backup was restored")
		}
		if g = linkOn(t, n, g); len(g.Unconfirmed) != 1 {
			t.Errorf("an increment with half of a selection: %+v", g.Backup)
		}
		restored(t, n, o, both.files)
		rest()
		if g = linkOn(t, n, g); len(g.Unconfirmed) != 0 || g.Groups != 3 {
			t.Errorf("an increment after the restore: %+v", g.Backup)
		}
		g.mustBeCurrent(t, n)
		noErrors(t, n.ResumeEffects(ctx))
		linkOn(t, n, g).mustBeCurrent(t, n)
	})
}

func TestABaseNeedsNoCutAndRunsBesideIncrements(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		n := startBoxes(t, 1).Node(0)
		fillBoxes(t, n, 1, "a")
		g, writes := linkOn(t, n, nil), 0
		if fleet.CutOf(n) != 0 {
			t.Error("a base has made a cut")
		}
		file := hookedFile{before: func() {
			writes++
			fillBoxes(t, n, 1, "a", fmt.Sprint("new", writes))
			g = linkOn(t, n, g)
		}}
		base, err := fleet.NextLink(t.Context(), n, &file, nil)
		noErrors(t, err)
		if base.IsPoint() {
			t.Error("a base counts as a point")
		}
		rest()
		linkOn(t, n, g).mustBeCurrent(t, n)
		linkOn(t, n, &generation{files: file.Bytes(), parent: base.Parent}).mustBeCurrent(t, n)
	})
}
