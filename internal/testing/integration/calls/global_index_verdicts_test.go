package calls_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// One command waits for the news that its key is taken. Meanwhile the owner releases the key, and a second command asks for it.
func TestAnOldRefusalDoesNotFailALaterCommand(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		c := newClubs().Indexed()
		var nodes []*fleet.Node
		for i := range 3 {
			cfg := testConfig(t, fmt.Sprint("n", i+1))
			if cfg.Types = []group.Type{c}; i > 0 {
				cfg.Join = []string{nodes[0].GossipAddr()}
			}
			nodes = append(nodes, activate(t, cfg.Name, cfg))
		}
		awaitVoters(t, nodes)
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: nodes[0]}
		r.Joins("taker", clubMember{ID: 1, Email: "first", Age: 0}, nil)
		r.Must(c.ByEmail.CatchUp(r.Ctx, r.Via))
		time.Sleep(20 * time.Second) // the fleet spreads its replicas and leaders over the new nodes

		// The answers of the owner's node are held back, so it must lead nothing else that the claim needs.
		for shard, err := range nodes[0].Groups(r.Ctx, fleet.GroupFilter{Prefix: "raftfleet.index/email/"}) {
			r.Must(err)
			r.Must(nodes[0].TransferLeader(r.Ctx, shard.Name, "n1"))
		}
		status, err := nodes[0].Status(r.Ctx)
		r.Must(err)
		owner, m := 1, clubMember{ID: 2, Email: "key", Age: 0}
		if status.Catalog.Leader == nodes[owner].Name() {
			owner = 2
		}
		r.Joins("owner", m, nil)
		r.Must(nodes[0].TransferLeader(r.Ctx, "taker", "n1"))
		r.Must(nodes[0].TransferLeader(r.Ctx, "owner", nodes[owner].Name()))
		r.Owns(m.Email, "owner")

		network.Hold(owner, 0, 400*time.Millisecond)
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() {
			if _, err := c.Put.Call(r.Ctx, r.Via, "taker", m); !errors.Is(err, group.ErrDuplicate) {
				t.Errorf("the first command returns %v, so the second one has met no old refusal", err)
			}
		})
		// The owner may ask only n1 to confirm its read. It asks the other follower at its next tick.
		time.Sleep(150 * time.Millisecond)
		_, err = c.Leave.Call(r.Ctx, nodes[owner], "owner", m.ID)
		r.Must(err)
		r.Joins("taker", m, nil)
	})
}
