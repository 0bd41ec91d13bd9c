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
		refused := 0
		for round := range 6 { // the key's shard must not be led by the owner's node, whose answers are held back
			owner, m := 1+round%2, clubMember{ID: 2 + round, Email: fmt.Sprint("key", round/2), Age: 0}
			if _, err := c.Leave.Call(r.Ctx, r.Via, "taker", m.ID-1); err != nil {
				t.Fatal(err)
			}
			r.Joins("owner", m, nil)
			r.Must(nodes[0].TransferLeader(r.Ctx, "taker", "n1"))
			r.Must(nodes[0].TransferLeader(r.Ctx, "owner", nodes[owner].Name()))
			r.Owns(m.Email, "owner")

			network.Hold(owner, 0, 100*time.Millisecond)
			var first sync.WaitGroup
			first.Go(func() {
				if _, err := c.Put.Call(r.Ctx, r.Via, "taker", m); errors.Is(err, group.ErrDuplicate) {
					refused++
				}
			})
			time.Sleep(20 * time.Millisecond)
			_, err := c.Leave.Call(r.Ctx, nodes[owner], "owner", m.ID)
			r.Must(err)
			r.Joins("taker", m, nil)
			first.Wait()
			time.Sleep(time.Second)
		}
		if refused == 0 {
			t.Error("no first command was refused, so the second ones met no old refusal")
		}
	})
}
