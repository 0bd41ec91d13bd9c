package fleet

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// At cluster version 7, the entry that adopts an object leaves the index alone, so its keeper must notice.
func TestHazard360_AKeeperRetiresALayoutThatLacksAnAdoptedObject(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, sums := unhurried(t), group.DefineObject("sum", func() *sum { return new(sum) })
	group.GlobalStateIndex(sums, "n", func(s sum) int { return s.N }).Unique()
	n, err := OpenWith(ctx, inMemory(nil, sums), deps.Node{Host: func(c engine.HostConfig) (*engine.Host, error) {
		c.Rules = feature.Release7
		return engine.NewHost(c)
	}})
	must(err)
	closeAtEnd(t, n)
	must(n.Activate(ctx, "z"))
	must(n.AwaitIndex(ctx, "sum", "n"))
	var old bytes.Buffer
	first := n.catalog.Load()
	must(first.Snapshot()(&old))
	recoverFrom(ctx, t, n, old.Bytes(), first.Seen())
	must(n.AwaitIndex(ctx, "sum", "n"))

	away := []catalog.Member{{ID: 1, Node: n.id + 1}}
	late := &catalog.AdoptGroup{Group: first.NextGroup(), Name: "late", Type: "sum", First: away, Members: away}
	_, err = n.router.Propose(ctx, late)
	must(err)
	must(n.router.CatchUp(ctx))
	if state := n.indexes.Describe()[0].State; state != view.IndexBuilding {
		t.Fatalf("the index lacks an object, and is %s", state)
	}
	for {
		changed := n.catalog.Changed()
		if n.catalog.Indexes().Find("sum", "n").At(globalindex.Ready) == nil {
			return
		}
		must(n.exec.Await(ctx, 0, changed))
	}
}
