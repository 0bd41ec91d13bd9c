package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// release3Wire sends the heartbeats of release 3, which end after the cut.
type release3Wire struct{ rpc.Wire }

func (w release3Wire) SendHeartbeat(to ident.NodeID, payload []byte) {
	w.Wire.SendHeartbeat(to, payload[:min(len(payload), 26)])
}

// oldFleet is a fleet whose nodes can imitate earlier releases.
type oldFleet struct {
	*testing.T
	ctx     context.Context
	jars    *jars
	network *memnet.Network
	nodes   [4]*fleet.Node
	dirs    [4]string
	join    []string
}

const current = 0 // in place of a release

// newOldFleet starts n nodes of a release, with the group "a".
func newOldFleet(t *testing.T, n, release int) *oldFleet {
	f := &oldFleet{T: t, ctx: patiently(t), jars: newJars(group.DefineObject, "jar", 0), network: memnet.New()}
	t.Cleanup(f.network.Close)
	for i := range f.dirs {
		f.dirs[i] = t.TempDir()
	}
	for i := range n {
		f.start(i, release)
		noErrors(t, f.activate(i))
		f.join = append(f.join, f.nodes[i].GossipAddr())
	}
	noErrors(t, f.nodes[0].AddConsensusGroup(f.ctx, "a", 3, f.jars))
	f.add(0)
	time.Sleep(10 * time.Second) // the catalog gets its voters
	return f
}

func (f *oldFleet) start(i, release int) {
	f.Helper()
	if f.nodes[i] != nil {
		noErrors(f.T, f.nodes[i].Close())
	}
	parts := deps.Node{Gossip: f.network.Gossip(i), Wire: f.network.Wire(i)}
	if release != current && !feature.Accepts(uint8(release)) {
		parts.Wire = func(c wire.Config) (rpc.Wire, error) {
			c.Gate = nil // these releases refuse nobody
			w, err := f.network.Wire(i)(c)
			if release == feature.Release3 {
				w = release3Wire{w}
			}
			return w, err
		}
	}
	if release != current {
		parts.Host = func(c engine.HostConfig) (*engine.Host, error) {
			c.Rules = uint8(release)
			return engine.NewHost(c)
		}
	}
	config := fleet.Config{DataDir: f.dirs[i], Name: fmt.Sprint("n", i), Join: f.join, Types: []group.Type{f.jars}, PurgeAfter: time.Minute}
	n, err := fleet.OpenWith(f.ctx, config, parts)
	noErrors(f.T, err)
	f.Cleanup(func() { n.Close() })
	f.nodes[i] = n
}

func (f *oldFleet) activate(i int) error {
	ctx, cancel := context.WithTimeout(f.ctx, 15*time.Second)
	defer cancel()
	return f.nodes[i].Activate(ctx, f.nodes[i].Name())
}

// upgrade restarts nodes together with the current version.
func (f *oldFleet) upgrade(nodes ...int) {
	f.Helper()
	for _, i := range nodes {
		noErrors(f.T, f.nodes[i].Close())
	}
	for _, i := range nodes {
		f.start(i, current)
	}
	for _, i := range nodes {
		noErrors(f.T, f.activate(i))
	}
	time.Sleep(15 * time.Second)
}

func (f *oldFleet) add(i int) {
	f.Helper()
	_, err := f.jars.add.Call(f.ctx, f.nodes[i], "a", 1)
	noErrors(f.T, err)
}

func (f *oldFleet) status(i int) view.Status {
	f.Helper()
	s, err := f.nodes[i].Status(f.ctx)
	noErrors(f.T, err)
	return s
}

func (f *oldFleet) reports(i int, kind, node, text string) bool {
	f.Helper()
	return slices.ContainsFunc(f.status(i).Problems, func(p view.Problem) bool {
		return p.Kind == kind && p.Thing == node && strings.Contains(p.Reason, text)
	})
}

func (f *oldFleet) expectNoAdviceToGiveUp(i int) {
	f.Helper()
	for _, p := range f.status(i).Problems {
		if strings.Contains(p.Remedy, " forget ") || strings.Contains(p.Remedy, " recover ") {
			f.Errorf("a remedy takes a running node for lost: %+v", p)
		}
	}
}

func (f *oldFleet) expectVersion(i, want int) {
	f.Helper()
	if got := f.status(i).ClusterVersion; got != want {
		f.Errorf("the cluster version is %d, want %d", got, want)
	}
}

func TestHazard291_NodesOfOldReleasesAreRefused(t *testing.T) {
	t.Parallel()
	for _, release := range []int{feature.Release3, feature.Release5} {
		t.Run(fmt.Sprint("release ", release), func(t *testing.T) { testRefusal(t, release) })
	}
}

func testRefusal(t *testing.T, release int) {
	fleettest.Synctest(t, func(t *testing.T) {
		f, runsOld := newOldFleet(t, 3, release), fmt.Sprint("runs release ", release)

		// One node is upgraded by mistake, and goes back.
		f.start(2, current)
		if err := f.activate(2); err == nil || !strings.Contains(err.Error(), runsOld) ||
			!strings.Contains(err.Error(), "release 6 first") {
			t.Fatalf("Activate among old nodes: %v", err)
		}
		if !f.reports(2, "releases_differ", "n0", runsOld) {
			t.Error("the status does not name the old node")
		}
		f.expectNoAdviceToGiveUp(2)
		if f.reports(0, "identity", "n2", "") {
			t.Error("an old node takes the refusal for a copied data directory")
		}
		// The old nodes still serve, so they must not be taken for lost.
		if err := f.nodes[2].RecoverCatalog(f.ctx, "catalog", false); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("RecoverCatalog beside old nodes: %v", err)
		}
		f.add(0)
		f.start(2, release)
		noErrors(t, f.activate(2))
		f.add(2)

		// The upgraded majority works, and the node that was left out counts as down.
		f.upgrade(1, 2)
		f.add(1)
		if !f.reports(1, "node_unreachable", "n0", "refused") {
			t.Error("the old node does not count as down")
		}
		f.expectNoAdviceToGiveUp(1)
		f.expectVersion(1, release)
		if err := f.nodes[1].Forget(f.ctx, "n0", false); err == nil || !strings.Contains(err.Error(), "is alive") {
			t.Errorf("Forget of a refused node that runs: %v", err)
		}

		// It is accepted as soon as it runs the new program, and then the cluster version rises.
		f.upgrade(0)
		f.add(0)
		if f.reports(1, "releases_differ", "n0", "") || f.reports(1, "node_unreachable", "n0", "") {
			t.Error("the upgraded node is still refused")
		}
		f.expectVersion(1, feature.Newest)
	})
}

// The old node sends no heartbeats to a node that it has never heard of.
func TestARefusedNodeIsReplacedByOneThatJoinsLater(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := newOldFleet(t, 3, feature.Release5)
		f.upgrade(1, 2)
		f.start(3, current)
		noErrors(t, f.activate(3))
		if !f.reports(3, "releases_differ", "n0", "runs release 5") {
			t.Error("the new node does not report the old one")
		}
		if d, err := f.nodes[3].NodeDetail(f.ctx, "n0"); err != nil || d.Alive ||
			!strings.Contains(d.Reason, "runs release 5") {
			t.Errorf("the new node describes the old one as %+v, %v", d.Node, err)
		}
		time.Sleep(70 * time.Second)
		for range 30 { // it must not get back in through the new node
			for i := 1; i <= 3; i++ {
				if d, err := f.nodes[i].NodeDetail(f.ctx, "n0"); err != nil || d.State != "dead" || d.Alive || d.Members != 0 {
					t.Fatalf("node %d does not show the old node as dead and replaced: %+v, %v", i, d.Node, err)
				}
			}
			time.Sleep(time.Second)
		}
		f.expectVersion(1, feature.Newest)
		f.expectNoAdviceToGiveUp(3)
		f.add(3)

		// The refusal ends on every node when the old one is upgraded.
		f.upgrade(0)
		f.add(0)
		for i := 1; i <= 3; i++ {
			if d, err := f.nodes[i].NodeDetail(f.ctx, "n0"); err != nil || !d.Alive || f.reports(i, "releases_differ", "n0", "") {
				t.Errorf("node %d still refuses the upgraded node: %+v, %v", i, d.Node, err)
			}
		}
	})
}

// Release 4 could not read the group IDs of a restored fleet, and an upgrade can be taken back until the cluster version has risen.
func TestARestoreWaitsForTheEndOfAnUpgrade(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		other, f := newOldFleet(t, 1, current), newOldFleet(t, 3, feature.Release4)
		noErrors(t, other.nodes[0].AddConsensusGroup(other.ctx, "b", 1, other.jars))
		var file bytes.Buffer
		_, err := other.nodes[0].Backup(other.ctx, &file, view.BackupOptions{Selection: view.Selection{Names: []string{"b"}}})
		noErrors(t, err)
		restore := func() error {
			_, err := f.nodes[1].Restore(f.ctx, bytes.NewReader(file.Bytes()), view.RestoreOptions{})
			return err
		}
		f.upgrade(1, 2)
		if err := restore(); err == nil || !strings.Contains(err.Error(), "finish the upgrade") {
			t.Errorf("a restore while an old node is refused: %v", err)
		}
		f.upgrade(0)
		noErrors(t, restore())
	})
}

func TestADrainedNodeThatHoldsBackTheClusterVersionIsReported(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := newOldFleet(t, 4, feature.Release6)
		noErrors(t, f.nodes[3].Deactivate(f.ctx, nil))
		f.upgrade(0, 1)
		if f.reports(0, "releases_differ", "n3", "") {
			t.Error("the drained node is reported while an active one holds back the cluster version too")
		}
		f.upgrade(2)
		f.expectVersion(0, feature.Release6)
		if !f.reports(0, "releases_differ", "n3", "still runs the old program") {
			t.Errorf("the drained node that runs is not reported: %+v", f.status(0).Problems)
		}
		if f.reports(0, "releases_differ", "n3", "stopped") {
			t.Error("a drained node that runs is reported as stopped")
		}
		noErrors(t, f.nodes[3].Close())
		time.Sleep(15 * time.Second)
		f.expectVersion(0, feature.Release6)
		if !f.reports(0, "releases_differ", "n3", "stays at 6") {
			t.Errorf("the drained node is not reported: %+v", f.status(0).Problems)
		}
		noErrors(t, f.nodes[0].Forget(f.ctx, "n3", false))
		time.Sleep(15 * time.Second)
		f.expectVersion(0, feature.Newest)
		if problems := f.status(0).Problems; len(problems) > 0 {
			t.Errorf("problems remain: %+v", problems)
		}
	})
}
