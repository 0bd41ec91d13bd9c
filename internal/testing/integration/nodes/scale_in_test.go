package nodes_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Nodes that are shut down at the same time first give up their votes in the catalog, so that the remaining nodes still
// have a quorum.
func TestNodesThatAreDrainedTogetherLeaveAQuorumBehind(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, c := range []struct{ of, drained int }{{3, 2}, {4, 3}, {5, 4}, {7, 5}} {
		t.Run(fmt.Sprintf("%d of %d", c.drained, c.of), func(t *testing.T) {
			t.Parallel()
			skipWaits(t, func(t *testing.T) {
				nodes := startFleet(t, c.of, 1)
				if err := nodes[0].AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
					t.Fatal(err)
				}
				var all sync.WaitGroup
				for _, n := range nodes[:c.drained] {
					all.Go(func() { shutDown(t, n) })
				}
				all.Wait()
				left := nodes[c.drained:]
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := left[0].AddConsensusGroup(ctx, "h", 1, counterType); err != nil {
					s, _ := left[0].Status(t.Context())
					t.Errorf("%v; the catalog: %+v", err, s.Catalog)
				}
			})
		})
	}
}

func shutDown(t *testing.T, n *fleet.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := n.Shutdown(ctx, nil); err != nil {
		t.Errorf("shut down node %s: %v", n.Name(), err)
	}
}
