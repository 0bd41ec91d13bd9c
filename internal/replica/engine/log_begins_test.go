package engine

import (
	"encoding/binary"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// In the first term, a member may have nothing on its disk but its record. If a snapshot becomes durable then, and the node crashes, the next
// start finds a snapshot without a log, and the member continues from it.
func TestHazard79_ASnapshotMayComeBeforeTheLog(t *testing.T) {
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 1, 1 // a snapshot after each command
	spec := oneOfThree
	spec.Config = rsm.EncodeConfig(config)
	for name, snapshot := range map[string]func(*byHand){
		"received": func(h *byHand) { sendSum(t, h.Host, spec, 20, 200) },
		"taken": func(h *byHand) { // by the first leader, whose disk is the slowest
			h.Calls.Propose(g1, Proposal{Body: number(1)}, func([]byte, error) {})
			for h.StepLoop(0) {
			}
			for _, from := range []consensus.MemberID{2, 3} {
				b := binary.LittleEndian.AppendUint64(nil, uint64(g1))
				b = consensus.AppendMessage(b, &consensus.Message{Kind: consensus.MsgAppendReply, From: from, To: 1, Term: 1, Index: 2})
				h.Messages(spec.InitialVoters[from-1].Node, 1, [][]byte{b}, nil)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newByHand(t)
			if err := h.Lifecycle.Start(spec); err != nil {
				t.Fatal(err)
			}
			for h.StepLoop(0) || h.StepApply() {
			}
			snapshot(h)
			for h.StepLoop(0) || h.StepApply() {
			}
			if !h.StepSnapshots() {
				t.Fatal("there is no snapshot")
			}
			h.fs.Crash(nil)
			h.boot()
			h.settle()
			if info, _ := h.Directory.Info(g1); info.Failed != nil {
				t.Error(info.Failed)
			}
		})
	}
}

// The log of an unloaded member is deleted. A restart finds its term and its state in the snapshot.
func TestHazard79_AnUnloadedMemberNeedsNoLog(t *testing.T) {
	inBubble(t, testAnUnloadedMemberNeedsNoLog)
}

func testAnUnloadedMemberNeedsNoLog(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	session := c.register(g1)
	for i := range 3 { // from the second on, a command needs an election
		c.commandAt(1, g1, Proposal{ID: group.CommandID{Session: session, Sequence: command(uint64(i+1), 0)}, Body: number(5)})
		c.awaitUnloaded(g1, 1, 2, 3)
		terms := make(map[ident.NodeID]uint64)
		for id, n := range c.nodes {
			c.eventually("the log is deleted", func() bool { return len(n.log.Members()) == 0 })
			info, _ := c.host(id).Directory.Info(g1)
			terms[id] = info.Term
			c.stop(id)
		}
		for id := range c.nodes {
			c.start(id)
			if info, _ := c.host(id).Directory.Info(g1); !info.Unloaded || info.Term != terms[id] {
				t.Errorf("node %d: %+v, before the restart it was in term %d", id, info, terms[id])
			}
		}
	}
	if n := c.local(1, g1); n != 15 {
		t.Errorf("the state is %d", n)
	}
}
