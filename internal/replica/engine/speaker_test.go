package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// Hazard 53: a node may send messages only for its own members. It must not lead, vote or acknowledge in the name of a
// member on another node.
func TestHazard53_ANodeSpeaksForItsOwnMembersOnly(t *testing.T) {
	inBubble(t, testANodeSpeaksForItsOwnMembersOnly)
}

func testANodeSpeaksForItsOwnMembersOnly(t *testing.T) {
	c := newCluster(t, 1, sumType)
	spec := Spec{Group: g1, Member: 1, Name: "g", Type: "sum", Config: rsm.EncodeConfig(quick), InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 8}, {Member: 3, Node: 9}}}
	h := c.host(1)
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	m := h.member(g1)
	says := func(node ident.NodeID, member consensus.MemberID, term uint64) {
		beat := consensus.Message{Kind: consensus.MsgHeartbeat, From: member, To: 1, Term: term}
		h.Messages(node, 1, [][]byte{consensus.AppendMessage(appendUint64(nil, uint64(g1)), &beat)}, nil)
	}
	says(9, 2, 1000)
	says(9, 3, 500)
	var term uint64
	c.eventually("the leader on its own node is heard", func() bool {
		m.loop.callWait(func() { term = m.core.Term() })
		return term >= 500
	})
	if term >= 1000 {
		t.Fatalf("node 9 spoke for the member of node 8 and brought term %d", term)
	}
}
