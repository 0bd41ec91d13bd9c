package calls_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// A node that cannot reach a group's leader calls the group through a third node, whose status says that the two do
// not reach each other.
func TestCallsGoAroundAGapInTheNetwork(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		tally := group.Define("tally", func() *int { return new(int) })
		add := group.Command0(tally, "add", func(n *int) (int, error) {
			*n++
			return *n, nil
		})
		var nodes []*fleet.Node
		for i := range 3 {
			cfg := testConfig(t, fmt.Sprint("n", i+1))
			cfg.Types = []group.Type{tally}
			if i > 0 {
				cfg.Join = []string{nodes[0].GossipAddr()}
			}
			nodes = append(nodes, activate(t, cfg.Name, cfg))
		}
		awaitVoters(t, nodes)
		ctx, leader, apart, third := patiently(t), nodes[0], nodes[1], nodes[2]
		if err := leader.AddConsensusGroup(ctx, "g", 3, tally); err != nil {
			t.Fatal(err)
		}
		if err := leader.TransferLeader(ctx, "g", leader.Name()); err != nil {
			t.Fatal(err)
		}
		for want := 1; want <= 13; want++ {
			if want == 4 { // the node is connected by now, and knows the leader
				network.Separate(0, 1)
			}
			if got, err := add.Call(ctx, apart, "g"); err != nil || got != want {
				t.Fatalf("add at %s: %d, %v; want %d", apart.Name(), got, err, want)
			}
		}
		if s, err := third.GroupStatus(ctx, "g"); err != nil || s.Leader != leader.Name() {
			t.Fatalf("the leader is %s, %v: it should have stayed, and was asked through another node", s.Leader, err)
		}
		if p := awaitProblem(t, third, "link_broken"); !strings.Contains(p.Reason, apart.Name()) {
			t.Errorf("the problem does not name %s: %s", apart.Name(), p.Reason)
		}
	})
}
