package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// A node of release 3 is never slow, and gets no leaderships from a slow node. It does from one whose disk is full.
func TestWhoSucceedsASlowNode(t *testing.T) { inBubble(t, testWhoSucceedsASlowNode) }

func testWhoSucceedsASlowNode(t *testing.T) {
	c := newCluster(t, 1, sumType)
	h := c.host(1)
	h.Health.peers.Count([]ident.NodeID{2, 3, 4, 5}, nil, h.exec.Monotonic)
	h.Lifecycle.SetMayLead(func(n ident.NodeID) bool { return n != 5 })
	beat := func(cause liveness.SlowCause) []byte {
		return liveness.Heartbeat{Clock: time.Now().UnixNano(), Synced: 1, Rules: 3, Cause: cause}.Encode()
	}
	release3 := beat(liveness.NotSlow)[:26]                              // up to the cut
	c.eventually("only the node that is well succeeds it", func() bool { // on a busy machine, they may count as silent in between
		h.Health.Heartbeat(2, 1, beat(liveness.NotSlow))
		h.Health.Heartbeat(3, 1, beat(liveness.SlowCPU))
		h.Health.Heartbeat(4, 1, release3)
		h.Health.Heartbeat(5, 1, beat(liveness.NotSlow))
		able := h.Lifecycle.successors(false)
		return len(able) == 1 && able[2] && len(h.Lifecycle.successors(true)) == 4
	})
	if !h.Health.Slow(3) || h.Health.Slow(2) || h.Health.Slow(4) {
		t.Error("only node 3 has said that it is slow")
	}
	if h.Health.Connected(3, 2); h.Health.Slow(3) {
		t.Error("the next process of a node counts as slow")
	}
}
