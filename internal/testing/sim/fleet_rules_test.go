package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A node has no catalog for a while if, for example, it was not active when the catalog was recovered. The groups that
// it leads must still wait for the last node of the fleet, which may get one of their members later.
func TestHazard67_ALeaderWithoutACatalogWaitsForTheLastNode(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	w := newTallies(t, 4, 1)
	isOlder := func(p engine.Peer) bool { return p.Node == w.nodes[0].id }
	g := w.addTally("tally-0", 3)
	for i := 1; slices.ContainsFunc(g.first, isOlder); i++ {
		g = w.addTally(fmt.Sprint("tally-", i), 3)
	}
	leader := g.leader()
	leader.process.Go(func() {
		if err := leader.host.Lifecycle.Destroy(ident.Catalog); err != nil {
			t.Error(err)
		}
	})
	leader.busy()
	w.Wait(100 * time.Millisecond)
	w.raise(g.name)
	if rules := leader.host.Versions.RulesOf(g.id); rules != feature.Release8 {
		t.Errorf("the group follows the rules of version %d, and a node knows only %d", rules, feature.Release8)
	}
}
