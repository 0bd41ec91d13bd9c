package engine

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// idleGroup adds a group on three nodes, and returns its leader and its followers when all members are unloaded.
func (c *cluster) idleGroup() (leader, a, b ident.NodeID) {
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	leader = c.unloadedLeader(g1)
	return leader, leader%3 + 1, (leader+1)%3 + 1
}

// hold holds the member of idleGroup on a node.
func (c *cluster) hold(node, driver ident.NodeID) (batch *held.Batch) {
	c.t.Helper()
	c.eventually("the member is held", func() bool {
		batch = c.host(node).Lifecycle.Hold(c.t.Context(), driver, []store.Key{{Group: g1, Member: ident.MemberID(node)}})
		return len(batch.Groups()) == 1
	})
	return batch
}

// A leader commits by a heartbeat only what its follower has acknowledged. A held follower that lacks it was rolled back.
func TestHazard305_AHeldMemberThatLacksWhatItAcknowledgedStops(t *testing.T) {
	inBubble(t, testAHeldMemberThatLacksWhatItAcknowledgedStops)
}

func testAHeldMemberThatLacksWhatItAcknowledgedStops(t *testing.T) {
	c := newCluster(t, 3, sumType)
	leader, follower, _ := c.idleGroup()
	batch := c.hold(follower, leader)
	core := batch.Core(g1)
	last := core.LastIndex()
	// answers reports whether the member answers a heartbeat.
	answers := func(round, commit uint64) bool {
		message := routes.AppendMessage(nil, g1, &consensus.Message{
			Kind: consensus.MsgHeartbeat, From: consensus.MemberID(leader), To: core.ID(),
			Term: core.Term(), LogTerm: core.Term(), Commit: commit, Context: round,
		})
		batch.Step(leader, append(binary.LittleEndian.AppendUint32(nil, uint32(len(message))), message...))
		messages, err := batch.Flush()
		if err != nil {
			t.Error(err)
		}
		return len(messages[leader]) > 0
	}
	answers(0, last+1) // as tellRemoval sends it, which proves nothing
	if !answers(1000, last) {
		t.Error("a member that has all that it acknowledged does not answer")
	}
	if answers(1001, last+1) || answers(1002, last) {
		t.Error("a member that was rolled back still takes part")
	}
	batch.Release(held.Moved{Leaderless: []ident.GroupID{g1}})
	if t.Failed() {
		return
	}
	c.eventually("the member fails", func() bool {
		info, _ := c.host(follower).Directory.Info(g1)
		return errors.Is(info.Failed, damage.ErrSetBack)
	})
}

// The winner may have left the group when the batch ends, or the batch may be interrupted.
func TestHazard305_AnElectionInABatchIsReportedOnce(t *testing.T) {
	inBubble(t, testAnElectionInABatchIsReportedOnce)
}

func testAnElectionInABatchIsReportedOnce(t *testing.T) {
	c := newCluster(t, 3, sumType)
	var mu sync.Mutex
	var elected []Info
	for id := range c.nodes {
		c.host(id).config.OnElected = func(info Info) {
			mu.Lock()
			defer mu.Unlock()
			elected = append(elected, info)
		}
	}
	_, a, b := c.idleGroup()
	driver, other := c.hold(a, a), c.hold(b, a)
	driver.Core(g1).ForgetLeader()
	other.Core(g1).ForgetLeader()
	driver.Lead(g1)
	for range 8 {
		requests, _ := driver.Flush()
		other.Step(a, requests[b])
		answers, _ := other.Flush()
		driver.Step(b, answers[a])
	}
	term := driver.Core(g1).Term()
	driver.Release(held.Moved{})
	other.Release(held.Moved{})
	mu.Lock()
	defer mu.Unlock()
	if won := slices.DeleteFunc(slices.Clone(elected), func(i Info) bool { return i.Term != term }); len(won) != 1 || won[0].Leader != a || won[0].Group != g1 {
		t.Errorf("node %d has won term %d, and the reports are %+v", a, term, elected)
	}
}
