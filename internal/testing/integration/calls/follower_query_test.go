package calls_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// sendCounter counts the consensus messages that a node sends.
type sendCounter struct {
	rpc.Wire
	sent *atomic.Int64
}

func (w sendCounter) Send(to ident.NodeID, encode func([]byte) []byte) error {
	w.sent.Add(1)
	return w.Wire.Send(to, encode)
}

// A leader confirms its own reads with only one of two followers. A follower that answers a query needs the commit index, so
// then the leader must ask both.
func TestTheReadIndexForAFollowerAsksAllFollowers(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, network := patiently(t), memnet.New()
		t.Cleanup(network.Close)
		numbers := group.Define("number", func() *int { return new(int) })
		get := group.Query(numbers, "get", func(n *int, _ group.None) (int, error) { return *n, nil })
		var sent [3]atomic.Int64
		var nodes []*fleet.Node
		var join []string
		for i := range sent {
			counted := func(c wire.Config) (rpc.Wire, error) {
				w, err := network.Wire(i)(c)
				return sendCounter{w, &sent[i]}, err
			}
			config := fleet.Config{DataDir: t.TempDir(), Name: fmt.Sprint("n", i), Join: join, Types: []group.Type{numbers}}
			n, err := fleet.OpenWith(ctx, config, deps.Node{Gossip: network.Gossip(i), Wire: counted})
			noErrors(t, err)
			t.Cleanup(func() { n.Close() })
			noErrors(t, n.Activate(ctx, n.Name()))
			nodes, join = append(nodes, n), append(join, n.GossipAddr())
		}
		noErrors(t, nodes[0].AddConsensusGroup(ctx, "g", 3, numbers))
		time.Sleep(10 * time.Second) // the catalog comes to rest

		// messages returns how many messages a query causes. The clock stands still, so no timer adds any.
		messages := func(n *fleet.Node) (sum int64) {
			_, err := get.Call(ctx, n, "g", group.None{}, group.AnyMember())
			noErrors(t, err)
			synctest.Wait()
			for i := range sent {
				sum += sent[i].Swap(0)
			}
			return sum
		}
		var least []int64
		for _, n := range nodes {
			messages(n) // wakes the group, and finds its leader
			least = append(least, min(messages(n), messages(n), messages(n)))
		}
		// Each follower that is asked answers.
		if slices.Sort(least); !slices.Equal(least, []int64{2, 4, 4}) {
			t.Errorf("queries take %v messages, want 2 on the leader and 4 on each follower", least)
		}
	})
}
