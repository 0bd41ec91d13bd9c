package nodes_test

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// A node that has just started learns only gradually which members it hosts, but it can be drained at once.
func TestDrainRightAfterARestart(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		nodes := startFleet(t, 3, 1)
		cfg := testConfig(t, "n4", nodes[0].GossipAddr())
		n := activate(t, "zone-0", cfg)
		for i := range 4 {
			if err := nodes[0].AddConsensusGroup(t.Context(), fmt.Sprintf("g%d", i), 3, counterType); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, "the node has members", func() bool { return membersOf(t, nodes[0], "n4") > 0 })
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n, err := openNode(t, cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := n.Deactivate(ctx, nil); err != nil {
			t.Fatal(err)
		}
		if left := membersOf(t, nodes[0], "n4"); left != 0 {
			t.Fatalf("drained, with %d members left", left)
		}
	})
}
