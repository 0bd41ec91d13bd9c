package engine

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/borrowed"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// padded is a machine whose commands are so large that the memory of their entries is reused.
type padded struct{ sum }

func (p *padded) Apply(meta group.Meta, b []byte) ([]byte, error) {
	return p.sum.Apply(meta, bytes.TrimPrefix(b, padding))
}

var (
	paddedType = group.RawType("padded", func() group.Machine { return new(padded) })
	padding    = bytes.Repeat([]byte("padding."), borrowed.MinBytes/8)
)

// Released memory is overwritten in these tests.
func TestHazard105_AFollowerIsSentEntriesThatOthersHaveApplied(t *testing.T) {
	inBubble(t, testAFollowerIsSentEntriesThatOthersHaveApplied)
}

func testAFollowerIsSentEntriesThatOthersHaveApplied(t *testing.T) {
	c := newCluster(t, 3, paddedType)
	c.add(g1, "padded", quick, 1, 2, 3)
	behind := c.leader(g1)%3 + 1
	total := uint64(0)
	for round := range uint64(3) {
		c.cutOff(behind, true)
		for i := range uint64(20) {
			c.command(g1, Proposal{Body: append(bytes.Clone(padding), number(round+i)...)})
			total += round + i
		}
		c.cutOff(behind, false)
		for _, id := range []ident.NodeID{1, 2, 3} {
			c.eventually("a member has applied everything", func() bool { return c.local(id, g1) == total })
		}
	}
}

// Hazard 95: a connection reads into large pieces of memory, which the messages of many groups share.
func TestHazard95_SmallEntriesKeepNoLargeMemory(t *testing.T) {
	inBubble(t, testSmallEntriesKeepNoLargeMemory)
}

func testSmallEntriesKeepNoLargeMemory(t *testing.T) {
	f := newFollower(t)
	const chunk = 128 << 10
	for index := uint64(3); index < 100; index++ {
		entry := consensus.Entry{Index: index, Term: 50, Data: logentry.AppendItem(logentry.AppendHeader(nil, 1), &protocol.Item{Body: number(1)})}
		b := consensus.AppendMessage(appendUint64(nil, uint64(g1)), &consensus.Message{
			Kind: consensus.MsgAppend, From: 2, To: 1, Term: 50, Index: index - 1, LogTerm: 50, Commit: index, Entries: []consensus.Entry{entry},
		})
		memory := bufpool.New(chunk)
		f.h.Messages(8, 1, [][]byte{append(memory.Bytes, b...)}, memory)
		memory.Release()
	}
	f.eventually("everything is applied", func() bool { return f.status().Applied == 99 })
	if n := f.local(1, g1); n != 7+97 {
		t.Errorf("the sum is %d", n)
	}
	kept, m := 0, f.h.member(g1)
	m.loop.callWait(func() { kept = m.borrowed.Bytes() })
	if kept > chunk {
		t.Errorf("%d bytes of memory are kept for 97 small entries", kept)
	}
}
