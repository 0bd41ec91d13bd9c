package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

func TestOnlyAppendsOfAnEarlierTermAreObsolete(t *testing.T) {
	inBubble(t, testOnlyAppendsOfAnEarlierTermAreObsolete)
}

func testOnlyAppendsOfAnEarlierTermAreObsolete(t *testing.T) {
	c := newCluster(t, 1, sumType)
	spec := Spec{Group: g1, Member: 1, Name: "g", Type: "sum", Config: rsm.EncodeConfig(quick), InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 8}, {Member: 3, Node: 9}}}
	h := c.host(1)
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	h.Messages(9, 1, [][]byte{routes.AppendMessage(nil, g1, &consensus.Message{Kind: consensus.MsgHeartbeat, From: 3, To: 1, Term: 5})}, nil)
	c.eventually("the member is in term 5", func() bool {
		info, _ := h.Directory.Info(g1)
		return info.Term == 5
	})
	for _, tc := range []struct {
		name  string
		group ident.GroupID
		kind  consensus.MessageKind
		term  uint64
		want  bool
	}{
		{"earlier term", g1, consensus.MsgAppend, 4, true},
		{"current term", g1, consensus.MsgAppend, 5, false},
		{"term that is not published yet", g1, consensus.MsgAppend, 6, false},
		{"no append", g1, consensus.MsgAppendReply, 4, false},
		{"unknown group", g1 + 1, consensus.MsgAppend, 4, false},
	} {
		msg := routes.AppendMessage(nil, tc.group, &consensus.Message{Kind: tc.kind, From: 1, To: 2, Term: tc.term})
		if got := h.Obsolete(msg); got != tc.want {
			t.Errorf("%s: Obsolete returns %v, want %v", tc.name, got, tc.want)
		}
	}
}
