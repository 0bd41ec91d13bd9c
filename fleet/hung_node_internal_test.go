package fleet

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// recoverOn replaces the catalog by one that begins with the copy of a node.
func recoverOn(ctx context.Context, t *testing.T, n *Node) {
	t.Helper()
	var now bytes.Buffer
	if err := n.catalog.Load().Snapshot()(&now); err != nil {
		t.Fatal(err)
	}
	recoverFrom(ctx, t, n, now.Bytes(), n.catalog.Load().Seen())
}

// begins reports whether a group that nobody has used yet begins when it is used.
func begins(ctx context.Context, t *testing.T, n *Node, name string) bool {
	t.Helper()
	err := n.control.Groups.Begin(ctx, name)
	g, ok := n.catalog.Load().Find(name)
	if ok && err == nil && !g.Unused() {
		return true
	}
	t.Logf("group %s: %v", name, err)
	return false
}

// A node hangs after the catalog was recovered: gossip hears it, but it does not answer. No group waits for it that the catalog knows
// everything about. If it hung before it told the catalog which groups it hosts, no group begins until an operator gives it up.
func TestHazard111_AHungNodeKeepsGroupsFromBeginningOnlyIfItMayHaveThem(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	ctx := unhurried(t)
	nodes := activateSome(t, 2, sumType)
	a, b := nodes[0], nodes[1]
	if _, err := a.AddConsensusGroups(ctx, slices.Values([]string{"first", "second"}), 1, sumType); err != nil {
		t.Fatal(err)
	}
	recoverOn(ctx, t, a)
	awaitTold := func(id ident.NodeID) {
		for {
			heard, changed := a.peers.Changed(), a.catalog.Changed()
			if len(a.peers.Active()) > 0 && a.catalog.Load().Told(id) {
				return
			}
			if err := a.exec.Await(ctx, time.Second, heard, changed); err != nil {
				t.Fatal(err)
			}
		}
	}
	awaitTold(b.id)
	if err := b.wire.Close(); err != nil {
		t.Fatal(err)
	}
	if !begins(ctx, t, a, "first") {
		t.Error("a group waits for a node that has told which groups it hosts")
	}

	recoverOn(ctx, t, a)
	awaitTold(a.id)
	if _, err := a.router.CompleteCatalog(ctx); err == nil || !strings.Contains(err.Error(), b.cfg.Name) {
		t.Errorf("the catalog may not know a group on node %s: %v", b.cfg.Name, err)
	}
	s, err := a.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	awaits := func(p view.Problem) bool {
		return p.Kind == "groups_unknown" && strings.Contains(p.Remedy, "forget --force "+b.cfg.Name)
	}
	if !slices.ContainsFunc(s.Problems, awaits) {
		t.Errorf("an operator does not see what groups wait for: %+v", s.Problems)
	}
	if err := a.control.Do(ctx, control.Request{Forget: &control.ForgetRequest{Node: b.cfg.Name, Force: true}}); err != nil {
		t.Fatal(err)
	}
	if !begins(ctx, t, a, "second") {
		t.Error("a group waits for a node that an operator gave up")
	}

	// The next recovered catalog waits for the node again, and does not list it.
	for _, name := range []string{b.id.String(), b.cfg.Name} {
		recoverOn(ctx, t, a)
		awaitTold(a.id)
		if _, err := a.router.CompleteCatalog(ctx); err == nil || !strings.Contains(err.Error(), b.id.String()) {
			t.Errorf("the catalog may not know a group on node %s: %v", b.id, err)
		}
		if err := a.Forget(ctx, name, true); err != nil {
			t.Fatalf("a node that the catalog waits for cannot be forgotten: %v", err)
		}
		if _, err := a.router.CompleteCatalog(ctx); err != nil {
			t.Errorf("after the node was forgotten: %v", err)
		}
	}
}

// A node that cannot start one of its members still tells a recovered catalog which groups it hosts.
func TestHazard111_AMemberThatDoesNotStartKeepsNoGroupFromBeginning(t *testing.T) {
	t.Parallel()
	ctx := unhurried(t)
	n := activateOne(t, nil, sumType)
	if _, err := n.AddConsensusGroups(ctx, slices.Values([]string{"a"}), 1, sumType); err != nil {
		t.Fatal(err)
	}
	spec := engine.Spec{Group: n.catalog.Load().NextGroup(), Member: 99, Name: "b", Type: sumType.TypeName(), InitialVoters: []engine.Peer{{Member: 98, Node: 98}, {Member: 99, Node: n.id}}}
	// It never has a leader, and no other member of the group can start beside it.
	if err := n.host.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	if _, err := n.router.Propose(ctx, &catalog.AddGroup{Name: "b", Type: spec.Type, Replicas: 1, Members: []ident.NodeID{n.id}}); err != nil {
		t.Fatal(err)
	}
	recoverOn(ctx, t, n)
	if !begins(soon(t), t, n, "a") {
		t.Error("it waits for a node that cannot start a member of another group")
	}
}
