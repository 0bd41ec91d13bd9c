package testbed

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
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
	Ctx     context.Context
	Jars    *Jars
	network *memnet.Network
	Nodes   [4]*fleet.Node
	dirs    [4]string
	join    []string
	Next    int // the release that Upgrade starts
}

const Current = 0 // in place of a release

// NewOldFleet starts n nodes of a release, with the group "a".
func NewOldFleet(t *testing.T, n, release int) *oldFleet {
	f := &oldFleet{T: t, Ctx: WithTime(t), Jars: NewJars(group.DefineObject, "jar", 0), network: memnet.New()}
	t.Cleanup(f.network.Close)
	for i := range f.dirs {
		f.dirs[i] = t.TempDir()
	}
	for i := range n {
		f.Start(i, release)
		NoErrors(t, f.Activate(i))
		f.join = append(f.join, f.Nodes[i].GossipAddr())
	}
	NoErrors(t, f.Nodes[0].AddConsensusGroup(f.Ctx, "a", 3, f.Jars))
	f.Add(0)
	time.Sleep(10 * time.Second) // the catalog gets its voters
	return f
}

func (f *oldFleet) Start(i, release int) {
	f.Helper()
	if f.Nodes[i] != nil {
		NoErrors(f.T, f.Nodes[i].Close())
	}
	parts := deps.Node{Gossip: f.network.Gossip(i), Wire: f.network.Wire(i)}
	if release != Current && !feature.Accepts(uint8(release)) {
		parts.Wire = func(c wire.Config) (rpc.Wire, error) {
			c.Gate = nil // these releases refuse nobody
			w, err := f.network.Wire(i)(c)
			if release == feature.Release3 {
				w = release3Wire{w}
			}
			return w, err
		}
	}
	if release != Current {
		parts.Host = func(c engine.HostConfig) (*engine.Host, error) {
			c.Rules = uint8(release)
			return engine.NewHost(c)
		}
	}
	config := fleet.Config{DataDir: f.dirs[i], Name: fmt.Sprint("n", i), Join: f.join, Types: []group.Type{f.Jars}, PurgeAfter: time.Minute}
	n, err := fleet.OpenWith(f.Ctx, config, parts)
	NoErrors(f.T, err)
	f.Cleanup(func() { n.Close() })
	f.Nodes[i] = n
}

func (f *oldFleet) Activate(i int) error {
	ctx, cancel := context.WithTimeout(f.Ctx, 15*time.Second)
	defer cancel()
	return f.Nodes[i].Activate(ctx, f.Nodes[i].Name())
}

// Upgrade restarts nodes together with the current version, or with Next if that is set.
func (f *oldFleet) Upgrade(nodes ...int) {
	f.Helper()
	for _, i := range nodes {
		NoErrors(f.T, f.Nodes[i].Close())
	}
	for _, i := range nodes {
		f.Start(i, f.Next)
	}
	for _, i := range nodes {
		NoErrors(f.T, f.Activate(i))
	}
	time.Sleep(15 * time.Second)
}

func (f *oldFleet) Add(i int) {
	f.Helper()
	_, err := f.Jars.Add.Call(f.Ctx, f.Nodes[i], "a", 1)
	NoErrors(f.T, err)
}

func (f *oldFleet) Status(i int) view.Status {
	f.Helper()
	s, err := f.Nodes[i].Status(f.Ctx)
	NoErrors(f.T, err)
	return s
}

func (f *oldFleet) Reports(i int, kind, node, text string) bool {
	f.Helper()
	return slices.ContainsFunc(f.Status(i).Problems, func(p view.Problem) bool {
		return p.Kind == kind && p.Thing == node && strings.Contains(p.Reason, text)
	})
}

func (f *oldFleet) ExpectNoAdviceToGiveUp(i int) {
	f.Helper()
	for _, p := range f.Status(i).Problems {
		if strings.Contains(p.Remedy, " forget ") || strings.Contains(p.Remedy, " recover ") {
			f.Errorf("a remedy takes a running node for lost: %+v", p)
		}
	}
}

func (f *oldFleet) ExpectVersion(i, want int) {
	f.Helper()
	if got := f.Status(i).ClusterVersion; got != want {
		f.Errorf("the cluster version is %d, want %d", got, want)
	}
}
