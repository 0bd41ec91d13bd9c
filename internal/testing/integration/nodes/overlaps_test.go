package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

var (
	tickets = group.DefineObject("ticket", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	punches = group.Query0(tickets, "punches", func(n *int) (int, error) { return *n, nil })
	punch   = group.CommandWithMeta(tickets, "punch", func(m group.Meta, n *int, last bool) (int, error) {
		*n++
		if last {
			group.End(m)
		}
		return *n, nil
	})
)

// withTickets opens some nodes, and activates the first ones.
func withTickets(
	t *testing.T, open, active int, test func(*testing.T, *memnet.Network, []*fleet.Node), adapt ...func(*deps.Node),
) {
	testbed.InBubble(t, func(t *testing.T, network *memnet.Network) {
		var nodes []*fleet.Node
		for i := range open {
			c := fleet.Config{InMemory: true, Name: fmt.Sprint("n", i), Types: []group.Type{tickets}}
			if i > 0 {
				c.Join = []string{nodes[0].GossipAddr()}
			}
			parts := deps.Node{Gossip: network.Gossip(i), Wire: network.Wire(i)}
			for _, f := range adapt {
				f(&parts)
			}
			n, err := fleet.OpenWith(t.Context(), c, parts)
			testbed.NoErrors(t, err)
			t.Cleanup(func() { n.Close() })
			if i < active {
				testbed.NoErrors(t, n.Activate(testbed.WithTime(t), "zone"))
			}
			nodes = append(nodes, n)
		}
		time.Sleep(3 * time.Second)
		test(t, network, nodes)
	})
}

func TestARunningActivateDoesNotUndoADrain(t *testing.T) {
	for delay := time.Microsecond; delay < 8*time.Millisecond; delay += 1300 * time.Microsecond {
		withTickets(t, 4, 3, func(t *testing.T, _ *memnet.Network, nodes []*fleet.Node) {
			activated := make(chan error, 1)
			go func() { activated <- nodes[3].Activate(t.Context(), "zone") }()
			time.Sleep(delay)
			testbed.NoErrors(t, nodes[3].Deactivate(testbed.WithTime(t), nil))
			<-activated
			time.Sleep(time.Second)
			listed, err := nodes[0].Nodes(t.Context())
			testbed.NoErrors(t, err)
			for _, n := range listed {
				if n.Name == "n3" && n.State == view.StateActive {
					t.Errorf("the node is active after a drain that began %s after Activate", delay)
				}
			}
		})
	}
}

func TestCloseDoesNotWaitForAHandoverWithoutAMajority(t *testing.T) {
	withTickets(t, 5, 5, func(t *testing.T, _ *memnet.Network, nodes []*fleet.Node) {
		testbed.NoErrors(t, nodes[0].AddConsensusGroup(t.Context(), "a", 5, tickets))
		for _, n := range nodes {
			began := time.Now()
			testbed.NoErrors(t, n.Close())
			if took := time.Since(began); took > time.Second { // in virtual time
				t.Errorf("node %s has closed after %s", n.Name(), took)
			}
		}
	})
}

func TestACommandIDFindsALaterGroupThanTheNodeKnows(t *testing.T) {
	t.Run("ended", func(t *testing.T) { testLaterGroup(t, true) })
	t.Run("removed", func(t *testing.T) { testLaterGroup(t, false) })
}

func testLaterGroup(t *testing.T, ends bool) {
	withTickets(t, 3, 1, func(t *testing.T, network *memnet.Network, nodes []*fleet.Node) {
		call := func(n *fleet.Node, last bool, want int, opts ...group.CallOption) {
			t.Helper()
			if got, err := punch.Call(t.Context(), n, "a", last, opts...); err != nil || got != want {
				t.Fatalf("got %d, %v; want %d", got, err, want)
			}
		}
		call(nodes[1], false, 1) // it keeps this route
		call(nodes[0], ends, 2)
		if !ends {
			testbed.NoErrors(t, nodes[0].RemoveConsensusGroup(t.Context(), "a"))
		}
		call(nodes[2], false, 1)
		network.Hold(0, 2, 200*time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := punch.Call(ctx, nodes[2], "a", false)
		lost, _ := errors.AsType[*group.CallError](err)
		if lost == nil || lost.Outcome != group.Unknown {
			t.Fatalf("the answer is not lost: %v", err)
		}
		call(nodes[1], false, 2, group.WithCommandID(lost.CommandID))
	})
}

func TestAReplicaThatCannotCatchUpLeavesQueriesToTheLeader(t *testing.T) {
	var refusing atomic.Uint64 // the node whose log takes nothing
	refuse := func(parts *deps.Node) {
		parts.Host = func(c engine.HostConfig) (*engine.Host, error) {
			c.BeforeSubmit = func() error {
				if refusing.Load() == uint64(c.Node) {
					return wal.ErrOverloaded
				}
				return nil
			}
			return engine.NewHost(c)
		}
	}
	withTickets(t, 3, 3, func(t *testing.T, _ *memnet.Network, nodes []*fleet.Node) {
		ctx := t.Context()
		testbed.NoErrors(t, nodes[0].AddConsensusGroup(ctx, "a", 3, tickets), nodes[0].TransferLeader(ctx, "a", "n0"))
		refusing.Store(uint64(nodes[2].ID()))
		defer refusing.Store(0)
		const many = 400
		for range many {
			_, err := punch.Call(ctx, nodes[0], "a", false)
			testbed.NoErrors(t, err)
		}
		for _, option := range []group.CallOption{group.AnyMember(), group.Stale(time.Second)} {
			if got, err := punches.Call(ctx, nodes[2], "a", option); got != many {
				t.Errorf("got %d, %v; want %d", got, err, many)
			}
		}
		if got, err := punches.Call(ctx, nodes[2], "a", group.Local()); err != nil || got == many {
			t.Errorf("the replica is not behind: %d, %v", got, err)
		}
	}, refuse)
}

func TestAWipedNodeHasNotCaughtUpBeforeItIsActivated(t *testing.T) {
	withTickets(t, 4, 3, func(t *testing.T, network *memnet.Network, nodes []*fleet.Node) {
		testbed.NoErrors(t, nodes[0].AddConsensusGroup(t.Context(), "a", 3, tickets), nodes[2].Close())
		c := fleet.Config{InMemory: true, Name: "n2", Join: []string{nodes[0].GossipAddr()}}
		wiped, err := fleet.OpenWith(t.Context(), c, deps.Node{Gossip: network.Gossip(4), Wire: network.Wire(4)})
		testbed.NoErrors(t, err)
		defer wiped.Close()
		time.Sleep(2 * time.Second)
		testbed.NoErrors(t, wiped.Ready(), nodes[3].CaughtUp(t.Context()))
		if wiped.CaughtUp(t.Context()) == nil {
			t.Error("the next node may stop, although a replica is missing")
		}
	})
}
