package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// hearLeader makes a host receive a heartbeat of a leader on another node.
func (h *Host) hearLeader(from ident.NodeID, boot uint64) {
	b := consensus.AppendMessage(make([]byte, messageHeader), &consensus.Message{Kind: consensus.MsgHeartbeat})
	h.Messages(from, boot, [][]byte{b}, nil)
}

// Hazard 44: a group can fall asleep through the messages of a node whose heartbeats were missed. If that node then
// fails before its next heartbeat, this must count as a new silence. Otherwise nothing wakes the group.
func TestHazard44_AMessageOfALeaderEndsTheSilenceOfANode(t *testing.T) {
	inBubble(t, testAMessageOfALeaderEndsTheSilenceOfANode)
}

func testAMessageOfALeaderEndsTheSilenceOfANode(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.leader(g1)
	h := c.host(1)
	node := func() liveness.Peer { return h.Health.peers.Of(2) }
	c.cutOff(2, true)
	c.eventually("node 2 is missed", func() bool { return node().Down })
	h.hearLeader(2, 1)
	if p := node(); p.Down && h.exec.Monotonic()-p.Heard < int64(liveness.NodeTimeout) {
		t.Error("a node that was just heard is still missed")
	}
}

// Hazard 121: a group can begin, fall asleep and be unloaded before the first heartbeat of its leader's node. That heartbeat must not look like
// one of another process, or the group would have lost its leader.
func TestHazard121_TheFirstHeartbeatEndsNoLeadership(t *testing.T) {
	inBubble(t, testTheFirstHeartbeatEndsNoLeadership)
}

func testTheFirstHeartbeatEndsNoLeadership(t *testing.T) {
	h := newCluster(t, 1, sumType).host(1)
	h.Health.peers.Count([]ident.NodeID{2}, nil, h.exec.Monotonic)
	h.hearLeader(2, 7)
	leader := h.Health.peers.Of(2).Boot
	h.Health.Heartbeat(2, 7, nil)
	if !h.Health.peers.Runs(2, leader) {
		t.Error("the process that led the group counts as gone")
	}
}

// Hazard 121: a process that was paused has heard nobody meanwhile. The others are not silent.
func TestHazard121_APausedNodeMissesNobody(t *testing.T) {
	h := newByHand(t)
	h.Health.peers.Count([]ident.NodeID{2}, nil, h.exec.Monotonic)
	h.Health.Heartbeat(2, 7, nil)
	pass := func(d time.Duration) {
		h.time.now += d
		h.SendHeartbeats()
	}
	pass(liveness.HeartbeatInterval)
	pass(time.Minute)
	if !h.Health.peers.Runs(2, 7) {
		t.Error("another node counts as gone because this one was paused")
	}
	for range liveness.NodeTimeout/liveness.HeartbeatInterval + 1 {
		pass(liveness.HeartbeatInterval)
	}
	if h.Health.peers.Runs(2, 7) {
		t.Error("a silent node is not missed")
	}
}

// Hazard 119: a member was just added to a group and does not know yet who is in it. Its node must not seem to be lost.
func TestHazard119_ANodeAnswersOthersThatItDoesNotKnow(t *testing.T) {
	inBubble(t, testANodeAnswersOthersThatItDoesNotKnow)
}

func testANodeAnswersOthersThatItDoesNotKnow(t *testing.T) {
	c := newCluster(t, 2, sumType)
	h := c.host(1)
	h.Health.peers.Count([]ident.NodeID{2}, nil, h.exec.Monotonic)
	c.eventually("node 1 hears node 2", func() bool { return h.Health.peers.Of(2).Boot != 0 })
}
