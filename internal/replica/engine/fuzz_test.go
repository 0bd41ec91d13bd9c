package engine

import (
	"bytes"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// FuzzSnapshotHeader passes any bytes to a host as the header of a snapshot.
func FuzzSnapshotHeader(f *testing.F) {
	config := consensus.Configuration{Voters: []consensus.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}}}
	sent := consensus.AppendMessage(appendUint64(nil, 7), &consensus.Message{
		Kind: consensus.MsgSnapshot, From: 1, To: 2, Term: 3, Snapshot: &consensus.SnapshotMeta{Index: 9, Term: 3, Config: config, ConfigIndex: 1},
	})
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("snapshot", sent)
	seeds.Add("empty", []byte{})
	seeds.Add("group-alone", sent[:messageHeader])
	seeds.Add("another-message", consensus.AppendMessage(appendUint64(nil, 7), &consensus.Message{Kind: consensus.MsgAppend, From: 1, To: 2}))
	seeds.Add("huge-length", append(sent[:messageHeader:messageHeader], byte(consensus.MsgAppend), 0x80, 0x08, 0xff, 0xff, 0xff, 0xff, 0x0f))
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		h := (&Host{shared: shared{exec: scheduler.System}}).connect()
		if err := h.Snapshots.Snapshot(1, b, bytes.NewReader(b)); err == nil {
			t.Fatal("a snapshot for nobody was taken")
		}
	})
}
