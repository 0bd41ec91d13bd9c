package engine

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// Hazard 23: if a leader's disk hangs but its network works, it stops sending the messages that keep its leadership. So
// another member takes over.
func TestHazard23_HungLeaderIsReplaced(t *testing.T) { inBubble(t, testHungLeaderIsReplaced) }

func testHungLeaderIsReplaced(t *testing.T) {
	c := newCluster(t, 3, blobType)
	c.add(g1, "blob", quick, 1, 2, 3)
	c.command(g1, Proposal{Body: []byte("x")})
	hung := c.leader(g1)
	open := make(chan struct{})
	defer close(open)
	c.nodes[hung].fs.SetFault(func(op crashfs.Op) error {
		if op.Kind == "sync" {
			<-open
		}
		return nil
	})
	c.host(hung).Calls.Propose(g1, Proposal{Body: []byte("y")}, func([]byte, error) {})
	deadline := time.After(20 * time.Second)
	for {
		for id := range c.nodes {
			if id == hung {
				continue
			}
			if info, ok := c.host(id).Directory.Info(g1); ok && info.Leader != hung && info.Leader != 0 {
				return
			}
		}
		select {
		case <-deadline:
			t.Fatal("a leader whose disk hangs keeps its leadership")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Hazard 137: a node whose disk hangs still answers the leaders of other groups. This must not keep the leadership of its sleeping groups.
func TestHazard137_AHungNodeLosesItsSleepingGroups(t *testing.T) {
	inBubble(t, testAHungNodeLosesItsSleepingGroups)
}

func testAHungNodeLosesItsSleepingGroups(t *testing.T) {
	const busy = g1 + 1
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.add(busy, "sum", quick, 2, 3, 1)
	c.command(g1, Proposal{Body: number(5)})
	c.command(busy, Proposal{Body: number(5)})
	hung := c.unloadedLeader(g1)
	if c.leader(busy) == hung {
		t.Skip("an election has made one node lead both groups")
	}
	open := make(chan struct{})
	defer close(open)
	c.nodes[hung].fs.SetFault(func(op crashfs.Op) error {
		if op.Kind == "sync" {
			<-open
		}
		return nil
	})
	c.command(busy, Proposal{Body: number(1)})
	c.eventually("a call is answered by another member", func() bool {
		// Either of them may win the election.
		return slices.ContainsFunc([]ident.NodeID{hung%3 + 1, (hung+1)%3 + 1}, func(id ident.NodeID) bool {
			_, err := c.try(id, g1, Proposal{Body: number(1)})
			return err == nil
		})
	})
}

// Hazard 137: that is because only the messages of its leaders count as signs of life, and it holds those back.
func TestHazard137_OnlyALeadersMessageRevivesANode(t *testing.T) {
	inBubble(t, testOnlyALeadersMessageRevivesANode)
}

func testOnlyALeadersMessageRevivesANode(t *testing.T) {
	c := newCluster(t, 2, sumType)
	c.add(g1, "sum", quick, 1, 2)
	c.command(g1, Proposal{Body: number(5)})
	c.stop(2)
	h := c.host(1)
	c.eventually("the other node is silent", func() bool { return h.Health.peers.Gone(2) })
	for _, kind := range []consensus.MessageKind{consensus.MsgAppendReply, consensus.MsgHeartbeatReply, consensus.MsgPreVote, consensus.MsgHeartbeat} {
		message := consensus.AppendMessage(appendUint64(nil, uint64(g1+1)), &consensus.Message{Kind: kind, From: 2, To: 1, Term: 1})
		h.Messages(2, 1, [][]byte{message}, nil)
		if alive := !h.Health.peers.Gone(2); alive != (kind == consensus.MsgHeartbeat) {
			t.Fatalf("after %v the node is alive: %t", kind, alive)
		}
	}
}

// Hazard 155: a node whose disk hangs refuses the calls of its sleeping groups at once, so that the callers ask other members.
func TestHazard155_AHungNodeRefusesCallsOfSleepingGroups(t *testing.T) {
	t.Parallel()
	loaded := drowsy()
	loaded.UnloadAfter = -1
	for name, config := range map[string]group.Config{"loaded": loaded, "unloaded": drowsy()} {
		runInBubble(t, name, func(t *testing.T) {
			const busy = g1 + 1
			c := newCluster(t, 3, sumType)
			c.add(g1, "sum", config, 1, 2, 3)
			c.add(busy, "sum", quick, 1, 2, 3)
			c.command(g1, Proposal{Body: number(5)})
			hung := c.leader(g1)
			h := c.host(hung)
			sleeps := func() bool {
				info, _ := h.Directory.Info(g1)
				return info.Asleep && info.Unloaded == (name == "unloaded")
			}
			c.eventually("the group sleeps", sleeps)
			open := make(chan struct{})
			defer close(open)
			c.nodes[hung].fs.SetFault(func(op crashfs.Op) error {
				if op.Kind == "sync" {
					<-open
				}
				return nil
			})
			c.eventually("the disk hangs", func() bool {
				for id := range c.nodes {
					c.host(id).Calls.Propose(busy, Proposal{Body: number(1)}, func([]byte, error) {})
				}
				return h.Health.stalled.Load()
			})
			answer := make(chan error, 2)
			slept := sleeps()
			h.Calls.Propose(g1, Proposal{Body: number(1)}, func(_ []byte, err error) { answer <- err })
			h.Calls.Grant(g1, func(_ ReadGrant, err error) { answer <- err })
			if !slept {
				t.Skip("a pause of the machine has woken the group")
			}
			if len(answer) < 2 || !errors.Is(<-answer, ErrNotLeader) || !errors.Is(<-answer, ErrNotLeader) {
				t.Error("a command and a query are not both refused at once")
			}
		})
	}
}
