package engine

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// restartedInTurns returns a cluster whose nodes have all started again with groups 10 and 11 in memory. Each member waits for a turn.
func restartedInTurns(t *testing.T, interval time.Duration, config group.Config) *cluster {
	c := newCluster(t, 3, sumType)
	config.SleepAfter = time.Hour
	for g := ident.GroupID(10); g <= 11; g++ {
		c.add(g, "sum", config, 1, 2, 3)
		c.command(g, Proposal{Body: number(5)})
		for id := range c.nodes { // a member that has stored nothing waits for no turn
			c.eventually("all members have the command", func() bool { return c.local(id, g) == 5 })
		}
	}
	for id := range c.nodes {
		c.stop(id)
	}
	c.beforeResume = func(h *Host) { h.Lifecycle.startsAtOnce, h.Lifecycle.startInterval = 0, interval }
	for id := range c.nodes {
		c.start(id)
	}
	return c
}

func TestHazard215_ACallNeedNotWaitForTheTurnOfItsMember(t *testing.T) {
	integration.Only(t)
	leased := quick
	leased.LeaseDrift = 50 * time.Millisecond
	runInBubble(t, "without a lease", func(t *testing.T) { callBeforeTheTurn(t, quick) })
	runInBubble(t, "with a lease", func(t *testing.T) { callBeforeTheTurn(t, leased) })
}

func callBeforeTheTurn(t *testing.T, config group.Config) {
	c := restartedInTurns(t, time.Hour, config)
	var sum []byte
	at := 0
	c.eventually("a command is answered", func() bool {
		at++
		sum, _ = c.try(ident.NodeID(1+at%3), 10, Proposal{Body: number(0)})
		return sum != nil
	})
	if got := binary.LittleEndian.Uint64(sum); got != 5 {
		t.Errorf("the sum is %d, want 5", got)
	}
	for id := range c.nodes {
		c.eventually("the other member is on its event loop", func() bool { info, _ := c.host(id).Directory.Info(11); return info.Term > 0 })
		if info, _ := c.host(id).Directory.Info(11); !info.Asleep || info.Role != consensus.Follower || info.Leader != 0 {
			t.Errorf("nobody has called the other group, and its member on node %d has begun: %+v", id, info)
		}
	}
}

func TestHazard215_MembersElectALeaderWhenTheirTurnComes(t *testing.T) {
	inBubble(t, testMembersElectALeaderWhenTheirTurnComes)
}

func testMembersElectALeaderWhenTheirTurnComes(t *testing.T) {
	c := restartedInTurns(t, 100*time.Millisecond, quick)
	if c.leader(11); c.query(11) != 5 {
		t.Errorf("the sum is %d, want 5", c.query(11))
	}
}
