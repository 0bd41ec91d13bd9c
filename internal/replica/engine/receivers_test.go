package engine

import (
	"context"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/snapshotlimit"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// hangingReceiver is a network on which node 8 never completes receiving a snapshot.
type hangingReceiver struct {
	*testNode
	began chan ident.NodeID
}

func (r hangingReceiver) SendSnapshot(ctx context.Context, to ident.NodeID, _ []byte, _ io.Reader) error {
	r.began <- to
	if to == 8 {
		<-ctx.Done()
	}
	return ctx.Err()
}

// A receiver that hangs uses only one of the node's permits, however many snapshots wait for it.
func TestReceiverThatHangsLeavesPermitsToOthers(t *testing.T) {
	inBubble(t, testReceiverThatHangsLeavesPermitsToOthers)
}

func testReceiverThatHangsLeavesPermitsToOthers(t *testing.T) {
	kept := store.OpenMemory("n")
	log, err := wal.Open("wal", wal.Options{FS: crashfs.New(), SegmentBytes: 1 << 20, Checkpoints: kept})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	network := hangingReceiver{&testNode{c: newCluster(t, 0)}, make(chan ident.NodeID, 10)}
	h, err := NewHost(HostConfig{Node: 1, Log: log, Store: kept, Transport: network, Types: []group.Type{sumType}})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	h.Snapshots.LimitSnapshots(snapshotlimit.Limit{Count: 2, All: true}, snapshotlimit.Limit{Count: 2})
	spec := Spec{
		Group: g1, Member: 1, Name: "g", Type: "sum",
		Config:        rsm.EncodeConfig(quick),
		InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 8}, {Member: 3, Node: 9}},
	}
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	m := h.member(g1)
	m.loop.callWait(func() {}) // it has begun
	m.applier.Snapshots.WantSnapshot(func(error) {})
	network.c.eventually("the snapshot is saved", func() bool {
		_, saved, err := kept.SnapshotInfo(m.spec.Key())
		return saved && err == nil
	})
	m.loop.callWait(func() {
		for range 5 {
			h.Snapshots.sendSnapshot(m, 2)
		}
	})
	if to := <-network.began; to != 8 {
		t.Fatalf("the first snapshot went to node %d", to)
	}
	m.loop.callWait(func() {
		for range 3 {
			h.Snapshots.sendSnapshot(m, 3)
		}
	})
	for range 3 {
		if to := <-network.began; to != 9 {
			t.Fatalf("another snapshot went to node %d, which hangs", to)
		}
	}
}
