package nodes_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

func TestABrokenLinkIsNamedBesideAStoppedNode(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		nodes := startFleet(t, 5, 5)
		if err := nodes[4].Close(); err != nil {
			t.Fatal(err)
		}
		cutBetween(network, []int{0}, []int{1})
		time.Sleep(15 * time.Second)
		for _, n := range nodes[:4] {
			var named []string
			for _, p := range currentStatus(t, n).Problems {
				if strings.HasPrefix(p.Kind, "link_") || strings.HasPrefix(p.Kind, "node_") {
					named = append(named, p.Thing)
				}
			}
			if slices.Sort(named); !slices.Equal(named, []string{"n5", "zones zone-0 and zone-1"}) {
				t.Errorf("%s reports %+v", n.Name(), currentStatus(t, n).Problems)
			}
		}
	})
}

func TestALeaderReturnsWhileAnotherLinkOfItsNodeStaysBroken(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		ctx, nodes := t.Context(), startFleet(t, 4, 4)
		if err := nodes[0].AddConsensusGroup(ctx, "g", 3, counterType); err != nil {
			t.Fatal(err)
		}
		x, err := nodes[0].Explain(ctx, "g")
		if err != nil {
			t.Fatal(err)
		}
		var preferred, follower, outsider int
		for i, n := range nodes {
			switch {
			case n.Name() == x.Preferred:
				preferred = i
			case slices.Contains(x.Target, n.Name()):
				follower = i
			default:
				outsider = i
			}
		}
		var sum int64
		awaitLeading := func(want bool) {
			t.Helper()
			for range 120 { // seconds; the link to the outsider stays broken throughout
				cutBetween(network, []int{preferred}, []int{outsider})
				sum++
				mustAdd(t, nodes[follower], "g", 1, sum)
				if g, err := nodes[follower].GroupStatus(ctx, "g"); err == nil && g.Leader != "" && (g.Leader == x.Preferred) == want {
					return
				}
				time.Sleep(time.Second)
			}
			t.Fatalf("%s should lead: %t", x.Preferred, want)
		}
		awaitLeading(true)
		cutBetween(network, []int{preferred}, []int{follower})
		time.Sleep(10 * time.Second)
		awaitLeading(false)
		awaitLeading(true)
		time.Sleep(cutFor)
	})
}
