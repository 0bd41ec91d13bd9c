package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// A fleet under load is upgraded node by node from the real program of the last release to today's. Before the last node is upgraded,
// one goes back. Nodes of releases 2 to 7 are refused, so their fleets are upgraded while they are stopped. Every
// acknowledged command is applied once. fleetd has no type with tables, so examples/chat has such a test too.
func TestUpgradeFromEachRelease(t *testing.T) {
	t.Parallel()
	today := Binary(t)
	all := releases.All(t)
	for i, r := range all {
		t.Run(r.Name, func(t *testing.T) {
			if i < len(all)-1 {
				integration.OnlyMore(t) // a running fleet must work only with the last release
			}
			old := r.Build(t, "./cmd/fleetd")
			ctx := within(t, 5*time.Minute)
			f, l := loaded(t, localfleet.Config{Binary: old, Nodes: 4}, 6)
			nodes, loads := f.Nodes(), []*localfleet.Load{l}
			settle := func() {
				t.Helper()
				await(t, ctx, f, "all members to be there", Quiet, Members(3*len(f.Groups())))
				for _, l := range loads {
					progress(t, ctx, l)
				}
			}
			run := func(n *localfleet.Node, binary string) {
				t.Helper()
				must(t, n.Stop(ctx))
				n.Binary = binary
				must(t, n.Restart(ctx))
				settle()
			}
			if i < len(all)-1 {
				upgradeWhileStopped(t, ctx, f, "runs release "+strings.TrimPrefix(r.Name, "release"), settle)
				finish(t, ctx, l)
				return
			}
			run(nodes[0], today)
			run(nodes[1], today)

			if _, err := httpapi.Erase.Call(ctx, nodes[0].Client(), "", httpapi.NothingBody{}); err != nil {
				t.Errorf("an erase during the upgrade: %v", err)
			}

			// Both programs add groups, and host those that the other one has added.
			must(t, f.AddGroups(ctx, "mixed", len(nodes), 3))
			mixed := f.StartLoad(paced(f.Groups()[6:]))
			t.Cleanup(mixed.Halt)
			loads = append(loads, mixed)

			run(nodes[2], today)
			run(nodes[1], old) // on a folder that today's program has written
			run(nodes[1], today)
			run(nodes[3], today)

			// Each folder now has what both programs wrote.
			f.KillAll()
			must(t, f.StartAll(ctx))
			settle()
			for _, l := range loads {
				finish(t, ctx, l)
			}
		})
	}
}

// upgradeWhileStopped upgrades a fleet whose release today's program refuses, with the given reason. On the way it makes both possible mistakes.
func upgradeWhileStopped(t *testing.T, ctx context.Context, f *localfleet.Fleet, reason string, settle func()) {
	nodes := f.Nodes()
	first, last, old, today := nodes[0], nodes[len(nodes)-1], nodes[0].Binary, Binary(t)
	awaitRefusalInLog := func(n *localfleet.Node) {
		t.Helper()
		for !strings.Contains(localfleet.LastLines(n.Log, 1000), reason) {
			if localfleet.Sleep(ctx, 100*time.Millisecond); ctx.Err() != nil {
				t.Fatalf("the log of %s does not say that a node %s", n.Name, reason)
			}
		}
	}

	// One node is upgraded while the others run, and goes back.
	must(t, first.Stop(ctx))
	first.Binary = today
	must(t, first.Start())
	awaitRefusalInLog(first)
	first.Kill()
	if strings.Contains(localfleet.LastLines(first.Log, 1000), "a request from another node cannot be read") {
		t.Errorf("%s has failed at a request that the old nodes cannot read, instead of waiting for them", first.Name)
	}
	first.Binary = old // on a folder that today's program has opened
	must(t, first.Restart(ctx))
	settle()

	// The fleet is upgraded from a full stop, but one member comes back with the old program.
	f.KillAll()
	upgraded := nodes[:len(nodes)-1]
	for _, n := range upgraded {
		n.Binary = today
		must(t, n.Start())
	}
	for _, n := range upgraded {
		must(t, n.AwaitActive(ctx))
	}
	comeBack := func(mayStop bool) {
		t.Helper()
		must(t, last.Start())
		stopped := false
		await(t, ctx, f, "the old member to be refused", func(s view.Status) error {
			// It may get an entry of the new version before its first heartbeat. Only running nodes are reported.
			stopped = mayStop && strings.Contains(localfleet.LastLines(last.Log, 1000), "upgrade this node")
			if stopped {
				return nil
			}
			if !slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Thing == last.Name && strings.Contains(p.Reason, reason) }) {
				return errors.New("no problem names it")
			}
			return nil
		})
		if !stopped {
			awaitRefusalInLog(last)
		}
		last.Kill()
	}
	comeBack(false)

	// The cluster version rises without that member, and it comes back once more.
	await(t, ctx, f, "the old member to be forgotten", func(view.Status) error {
		_, err := httpapi.Forget.Call(ctx, first.Client(), last.Name, httpapi.ForgetBody{})
		return err
	})
	await(t, ctx, f, "the cluster version to rise", func(s view.Status) error {
		if s.ClusterVersion != feature.Newest {
			return fmt.Errorf("it is %d", s.ClusterVersion)
		}
		return nil
	})
	comeBack(true)
	last.Binary = today
	must(t, last.Restart(ctx))
	settle()
}

// Three of the twelve nodes subscribe to the catalog, so each program gets its feed from the other one.
func TestUpgradeOfTwelveNodes(t *testing.T) {
	integration.OnlyMore(t)
	today, all := Binary(t), releases.All(t)
	f, l := loaded(t, localfleet.Config{Binary: all[len(all)-1].Build(t, "./cmd/fleetd"), Nodes: 12}, 24)
	ctx := within(t, 10*time.Minute)
	awaitSubscribers(t, ctx, f, 3)
	for _, n := range f.Nodes() {
		must(t, n.Stop(ctx))
		n.Binary = today
		must(t, n.Restart(ctx))
		progress(t, ctx, l)
	}
	awaitSubscribers(t, ctx, f, 3)
	f.KillAll()
	must(t, f.StartAll(ctx))
	progress(t, ctx, l)
	finish(t, ctx, l)
}

// awaitSubscribers waits until so many nodes have given up their copy of the catalog, and have not taken one since.
func awaitSubscribers(t *testing.T, ctx context.Context, f *localfleet.Fleet, want int) {
	t.Helper()
	await(t, ctx, f, fmt.Sprint(want, " nodes to subscribe"), func(view.Status) error {
		subscribers := 0
		for _, n := range f.Nodes() {
			log := localfleet.LastLines(n.Log, 10_000)
			if strings.LastIndex(log, "follows only its own groups") > strings.LastIndex(log, "gets a copy of the catalog") {
				subscribers++
			}
		}
		if subscribers < want {
			return fmt.Errorf("%d do", subscribers)
		}
		return nil
	})
}
