package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// sendSum sends a host the snapshot of a sum, as from member 2 on node 8.
func sendSum(t *testing.T, h *Host, spec Spec, index, n uint64) {
	t.Helper()
	var state rsm.State
	state.Init(program.Identity{}, quick, index, 0)
	meta := spec.InitialMeta()
	meta.Index, meta.Term = index, 5
	header := binary.LittleEndian.AppendUint64(nil, uint64(spec.Group))
	header = consensus.AppendMessage(header, &consensus.Message{Kind: consensus.MsgSnapshot, From: 2, To: 1, Term: 5, Snapshot: &meta})
	if err := h.Snapshots.Snapshot(8, header, bytes.NewReader(append(state.Head(), number(n)...))); err != nil {
		t.Fatal(err)
	}
}

// A second snapshot may arrive before the log was reset for the first one. It is refused, and the member continues.
func TestSnapshotDuringInstallIsRefused(t *testing.T) {
	inBubble(t, testSnapshotDuringInstallIsRefused)
}

func testSnapshotDuringInstallIsRefused(t *testing.T) {
	c := newCluster(t, 1, sumType)
	spec := Spec{Group: g1, Member: 1, Name: "g", Type: "sum", Config: rsm.EncodeConfig(quick), InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 8}, {Member: 3, Node: 9}}}
	h := c.host(ident.NodeID(1))
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	m := h.member(g1)
	open := make(chan struct{})
	c.nodes[1].fs.SetFault(func(op crashfs.Op) error {
		if op.Kind == "sync" {
			<-open
		}
		return nil
	})
	sendSum(t, h, spec, 10, 100)
	c.eventually("the log's new beginning is on its way to the disk", func() bool {
		info, _, _ := h.store.SnapshotInfo(m.spec.Key())
		written := false
		m.loop.callWait(func() { written = info.Index == 10 && m.core.Installing() })
		return written
	})
	sendSum(t, h, spec, 20, 200)
	m.loop.callWait(func() {})
	close(open)
	c.eventually("the first snapshot is installed", func() bool { return c.local(1, g1) == 100 })
	c.eventually("the second is taken when it is sent again", func() bool {
		sendSum(t, h, spec, 20, 200)
		return c.local(1, g1) == 200
	})
}

// frugal is a sum that fails to load a state while the old one is still in memory.
type frugal struct {
	sum
	old func() group.Machine
}

func (f *frugal) Restore(r io.Reader) error {
	if f.old() != nil {
		return errors.New("the state before is still there")
	}
	return f.sum.Restore(r)
}

// There may be too little memory for a large state and its replacement together.
func TestInstallLetsGoOfTheOldStateFirst(t *testing.T) {
	inBubble(t, testInstallLetsGoOfTheOldStateFirst)
}

func testInstallLetsGoOfTheOldStateFirst(t *testing.T) {
	var state *rsm.State
	old := func() group.Machine { return state.Machine() } // asked by the member's own apply worker
	c := newCluster(t, 1, group.RawType("sum", func() group.Machine { return &frugal{old: old} }))
	h := c.host(1)
	if err := h.Lifecycle.Start(oneOfThree); err != nil {
		t.Fatal(err)
	}
	h.member(g1).changeState(func(s *rsm.State) { state = s })
	sendSum(t, h, oneOfThree, 10, 100)
	c.eventually("the snapshot is installed", func() bool {
		info, _ := h.Directory.Info(g1)
		if info.Failed != nil {
			t.Fatal(info.Failed)
		}
		return c.local(1, g1) == 100
	})
}
