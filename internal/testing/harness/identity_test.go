package harness

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
)

// copyData replaces the data of a stopped node by a copy of a folder.
func copyData(t *testing.T, to *localfleet.Node, from string) {
	t.Helper()
	must(t, to.Wipe())
	must(t, os.CopyFS(to.Dir, os.DirFS(from)))
}

// awaitRefused waits until one of the nodes has ended because the others refused its identity.
func awaitRefused(t *testing.T, ctx context.Context, nodes ...*localfleet.Node) *localfleet.Node {
	t.Helper()
	var ended *localfleet.Node
	for ended == nil {
		for _, n := range nodes {
			if n.PID() == 0 {
				ended = n
			}
		}
		if ctx.Err() != nil {
			t.Fatal("all of them run on")
		}
		time.Sleep(localfleet.Poll) // between two looks
	}
	if logged := localfleet.LastLines(ended.Log, 2); !strings.Contains(logged, ended.Dir) || !strings.Contains(logged, "--restored") {
		t.Errorf("node %s does not tell its folder and what to do: %s", ended.Name, logged)
	}
	return ended
}

// reportsCopy is the condition that the status reports a refused process.
func reportsCopy(s view.Status) error {
	for _, p := range s.Problems {
		if p.Kind == "identity" {
			return nil
		}
	}
	return errors.New("no problem of the kind identity")
}

func add(t *testing.T, ctx context.Context, through *localfleet.Node, group string, n int) {
	t.Helper()
	_, err := through.Client().Call(ctx, httpapi.Operation{Group: group, Name: "add", Argument: []byte(strconv.Itoa(n))}, "")
	must(t, err)
}

// everywhere waits until each node's own copy of a group has a value.
func everywhere(t *testing.T, ctx context.Context, nodes []*localfleet.Node, group, want string) {
	t.Helper()
	for _, n := range nodes {
		for {
			got, err := n.Client().Query(ctx, httpapi.Operation{Group: group, Name: "get"}, true, 0)
			if err == nil && string(got) == want {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("node %s has %q, not %s: %v", n.Name, got, want, err)
			}
			time.Sleep(localfleet.Poll) // between two looks
		}
	}
}

// Two processes start with copies of the same folder. One of them must be refused and end. No acknowledged write may be
// lost, even when other nodes are killed afterwards.
func TestTwoCopiesOfAFolderNeverTakePartTogether(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	f := New(t, localfleet.Config{Nodes: 3})
	must(t, f.AddGroups(ctx, "g", 1, 3))
	await(t, ctx, f, "the group at rest", Quiet, Members(3))
	group := f.Groups()[0]
	a, b, c := f.Nodes()[0], f.Nodes()[1], f.Nodes()[2]
	add(t, ctx, a, group, 1)
	c.Kill()
	twin, err := f.Place("twin", c.Zone)
	must(t, err)
	copyData(t, twin, c.Dir)
	startTogether(t, []*localfleet.Node{c, twin})
	stays := c
	if awaitRefused(t, ctx, c, twin) == c {
		stays = twin
	}
	must(t, stays.AwaitActive(ctx))
	for _, n := range []*localfleet.Node{a, b} {
		for {
			s, err := localfleet.StatusOf(ctx, n)
			if err == nil && reportsCopy(s) == nil {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("node %s does not tell of the copy: %+v, %v", n.Name, s.Problems, err)
			}
			time.Sleep(localfleet.Poll) // between two looks
		}
	}
	a.Kill()
	add(t, ctx, b, group, 1000)
	b.Kill()
	must(t, a.Restart(ctx))
	got, err := a.Client().Query(ctx, httpapi.Operation{Group: group, Name: "get"}, false, 0)
	must(t, err)
	if string(got) != "1001" {
		t.Errorf("the counter is %s, 1001 was acknowledged", got)
	}
}

// A node with an old backup of its folder is refused at every start, until its folder is wiped.
func TestAFolderThatIsSetBackIsRefused(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	f := New(t, localfleet.Config{Nodes: 3})
	must(t, f.AddGroups(ctx, "g", 1, 3))
	await(t, ctx, f, "the group at rest", Quiet, Members(3))
	group := f.Groups()[0]
	a, c := f.Nodes()[0], f.Nodes()[2]
	backup := t.TempDir()
	c.Kill()
	must(t, os.CopyFS(backup, os.DirFS(c.Dir)))
	must(t, c.Restart(ctx))
	add(t, ctx, a, group, 1)
	c.Kill()
	copyData(t, c, backup)
	for range 3 {
		must(t, c.Start())
		awaitRefused(t, ctx, c)
	}
	must(t, c.Wipe())
	must(t, c.Restart(ctx))
	add(t, ctx, c, group, 1)
}

// After a disaster, the folders of all nodes are restored from backups of different times. The nodes would refuse each
// other, but they accept the backups with the flag --restored.
func TestFoldersOfAllNodesAreSetBackTogether(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	f := New(t, localfleet.Config{Nodes: 3})
	must(t, f.AddGroups(ctx, "g", 1, 3))
	await(t, ctx, f, "the group at rest", Quiet, Members(3))
	group, nodes := f.Groups()[0], f.Nodes()
	backups := make(map[*localfleet.Node]string)
	restartAll := func(before func()) {
		f.KillAll()
		before()
		startTogether(t, nodes)
		for _, n := range nodes {
			must(t, n.AwaitActive(ctx))
		}
	}
	backUp := func(some ...*localfleet.Node) func() {
		return func() {
			for _, n := range some {
				backups[n] = t.TempDir()
				must(t, os.CopyFS(backups[n], os.DirFS(n.Dir)))
			}
		}
	}
	add(t, ctx, nodes[0], group, 1)
	restartAll(backUp(nodes[2]))
	add(t, ctx, nodes[0], group, 10)
	everywhere(t, ctx, nodes, group, "11") // most of the backups must have it, or the fleet continues without it
	restartAll(backUp(nodes[0], nodes[1]))
	add(t, ctx, nodes[0], group, 100)
	restartAll(func() {
		for _, n := range nodes {
			copyData(t, n, backups[n])
		}
		f.AddFlags("--restored", "the fire")
	})
	add(t, ctx, nodes[2], group, 1000)
	got, err := nodes[1].Client().Query(ctx, httpapi.Operation{Group: group, Name: "get"}, false, 0)
	must(t, err)
	if string(got) != "1011" {
		t.Errorf("the counter is %s, the newest backups had 11", got)
	}
	restartAll(func() {}) // the flag is still set, but has no effect any more
	add(t, ctx, nodes[2], group, 1)
}

// One backup has entries of the catalog that the others lack, and the others go on without them. The node takes a new copy of the
// catalog, unless those entries have given it members.
func TestARestoredCatalogIsAheadOfTheFleet(t *testing.T) {
	t.Parallel()
	for _, addsGroup := range []bool{false, true} {
		t.Run("a group was added: "+strconv.FormatBool(addsGroup), func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 2*time.Minute)
			f := New(t, localfleet.Config{Nodes: 3})
			must(t, f.AddGroups(ctx, "g", 1, 3))
			await(t, ctx, f, "the group at rest", Quiet, Members(3))
			older, newer := f.Nodes()[:2], f.Nodes()[2]
			backups := []string{t.TempDir(), t.TempDir()}
			for i, n := range older { // without a restart, so that the later entries have the same term
				must(t, n.Pause())
				must(t, errors.Join(os.CopyFS(backups[i], os.DirFS(n.Dir)), n.Continue()))
			}
			want := "it gets a new one from the other nodes"
			if addsGroup {
				must(t, f.AddGroups(ctx, "lost", 1, 3))
				await(t, ctx, f, "both groups at rest", Quiet, Members(6))
				want = "start this node with an empty data directory"
			}
			for i := range 5 { // each entry makes the commit of the earlier ones durable
				must(t, httpapi.Pause.Send(ctx, newer.Client(), "", httpapi.PauseBody{By: "test", Reason: strconv.Itoa(i)}))
				must(t, httpapi.Resume.Send(ctx, newer.Client(), "", httpapi.ResumeBody{By: "test"}))
			}
			f.KillAll()
			for i, n := range older {
				copyData(t, n, backups[i])
			}
			f.AddFlags("--restored", "the fire")
			startTogether(t, older)
			for _, n := range older {
				awaitLogged(t, ctx, n, "node is active", 2)
			}
			must(t, newer.Start())
			awaitLogged(t, ctx, newer, want, 1)
			if !addsGroup {
				must(t, newer.AwaitActive(ctx))
				add(t, ctx, newer, f.Groups()[0], 1)
			}
		})
	}
}

// awaitLogged waits until the log of a node has a text so many times.
func awaitLogged(t *testing.T, ctx context.Context, n *localfleet.Node, text string, times int) {
	t.Helper()
	for strings.Count(localfleet.LastLines(n.Log, 1000), text) < times {
		if ctx.Err() != nil {
			t.Fatalf("node %s has not logged %q", n.Name, text)
		}
		time.Sleep(localfleet.Poll) // between two looks
	}
}
