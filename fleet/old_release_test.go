package fleet_test

import (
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
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// release3Wire sends the heartbeats of release 3, which end after the cut.
type release3Wire struct{ rpc.Wire }

func (w release3Wire) SendHeartbeat(to ident.NodeID, payload []byte) {
	w.Wire.SendHeartbeat(to, payload[:min(len(payload), 26)])
}

func TestHazard291_NodesOfRelease3AreRefused(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		j, ctx, network := newJars(group.DefineObject, "jar", 0), patiently(t), memnet.New()
		t.Cleanup(network.Close)
		var nodes [3]*fleet.Node
		var join []string
		dirs := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
		start := func(i int, old bool) {
			t.Helper()
			if nodes[i] != nil {
				noErrors(t, nodes[i].Close())
			}
			parts := deps.Node{Gossip: network.Gossip(i), Wire: network.Wire(i)}
			if old {
				parts.Wire = func(c wire.Config) (rpc.Wire, error) {
					c.Gate = nil
					w, err := network.Wire(i)(c)
					return release3Wire{w}, err
				}
				parts.Host = func(c engine.HostConfig) (*engine.Host, error) {
					c.Rules = rsm.DeployRules
					return engine.NewHost(c)
				}
			}
			n, err := fleet.OpenWith(ctx, fleet.Config{DataDir: dirs[i], Name: fmt.Sprint("n", i), Join: join, Types: []group.Type{j}}, parts)
			noErrors(t, err)
			t.Cleanup(func() { n.Close() })
			nodes[i] = n
		}
		activate := func(i int) error {
			ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
			defer cancel()
			return nodes[i].Activate(ctx, nodes[i].Name())
		}
		add := func(i int) {
			t.Helper()
			_, err := j.add.Call(ctx, nodes[i], "a", 1)
			noErrors(t, err)
		}
		reports := func(i int, kind, node, text string) bool {
			t.Helper()
			s, err := nodes[i].Status(ctx)
			noErrors(t, err)
			for _, p := range s.Problems {
				if i > 0 && (strings.Contains(p.Remedy, " forget ") || strings.Contains(p.Remedy, " recover ")) {
					t.Errorf("a remedy takes a running node for lost: %+v", p)
				}
			}
			return slices.ContainsFunc(s.Problems, func(p view.Problem) bool {
				return p.Kind == kind && p.Thing == node && strings.Contains(p.Reason, text)
			})
		}
		expectVersion := func(i, want int) {
			t.Helper()
			if s, err := nodes[i].Status(ctx); err != nil || s.ClusterVersion != want {
				t.Errorf("the cluster version is %d, want %d (%v)", s.ClusterVersion, want, err)
			}
		}
		for i := range nodes {
			start(i, true)
			noErrors(t, activate(i))
			join = append(join, nodes[i].GossipAddr())
		}
		noErrors(t, nodes[0].AddConsensusGroup(ctx, "a", 3, j))
		add(0)
		time.Sleep(10 * time.Second) // all become voters of the catalog

		// One node is upgraded by mistake, and goes back.
		start(2, false)
		if err := activate(2); err == nil || !strings.Contains(err.Error(), "runs release 3") || !strings.Contains(err.Error(), "release 4 first") {
			t.Fatalf("Activate among old nodes: %v", err)
		}
		if !reports(2, "releases_differ", "n0", "runs release 3") {
			t.Error("the status does not name the old node")
		}
		if reports(0, "identity", "n2", "") {
			t.Error("an old node takes the refusal for a copied data directory")
		}
		// The old nodes still serve, so they must not be taken for lost.
		if err := nodes[2].RecoverCatalog(ctx, "catalog", false); !errors.Is(err, fleet.ErrRefused) {
			t.Fatalf("RecoverCatalog beside old nodes: %v", err)
		}
		add(0)
		start(2, true)
		noErrors(t, activate(2))
		add(2)

		// The upgraded majority works, and the node that was left out counts as down.
		noErrors(t, nodes[1].Close(), nodes[2].Close())
		start(1, false)
		start(2, false)
		noErrors(t, activate(1), activate(2))
		time.Sleep(15 * time.Second)
		add(1)
		if !reports(1, "node_unreachable", "n0", "refused") {
			t.Error("the old node does not count as down")
		}
		expectVersion(1, rsm.DeployRules)

		if err := nodes[1].Forget(ctx, "n0", false); err == nil || !strings.Contains(err.Error(), "is alive") {
			t.Errorf("Forget of a refused node that runs: %v", err)
		}

		// It is accepted as soon as it runs the new program, and then the rules rise.
		start(0, false)
		noErrors(t, activate(0))
		time.Sleep(5 * time.Second)
		add(0)
		if reports(1, "releases_differ", "n0", "") || reports(1, "node_unreachable", "n0", "") {
			t.Error("the upgraded node is still refused")
		}
		expectVersion(1, rsm.StreamRules)
	})
}
