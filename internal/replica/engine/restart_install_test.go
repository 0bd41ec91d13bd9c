package engine

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// byHand is a host for which the test decides what runs when, and what time it is.
type byHand struct {
	*Host
	t    *testing.T
	log  *wal.Log
	fs   *crashfs.FS
	kept store.Store
	time *handClock
}

type handClock struct {
	scheduler.Exec
	now time.Duration
}

func (c *handClock) Monotonic() int64 { return int64(c.now) }

func newByHand(t *testing.T) *byHand {
	h := &byHand{t: t, fs: crashfs.New(), kept: store.OpenMemory("n"), time: &handClock{scheduler.System, 1}}
	h.boot()
	return h
}

// boot starts the host with the data on its disk.
func (h *byHand) boot() {
	h.t.Helper()
	var err error
	h.log, err = wal.Open("wal", wal.Options{FS: h.fs, SegmentBytes: 64 << 10, Checkpoints: h.kept, Manual: &wal.Manual{
		Monotonic: h.time.Monotonic, Random: func() uint64 { return 7 },
	}})
	if err != nil {
		h.t.Fatal(err)
	}
	h.Host, err = NewHost(HostConfig{Node: 1, Log: h.log, Store: h.kept, Transport: &testNode{c: newCluster(h.t, 0)}, Types: []group.Type{sumType},
		Loops: 1, Manual: true, Exec: h.time})
	if err != nil {
		h.t.Fatal(err)
	}
	if err := h.Lifecycle.Resume(); err != nil {
		h.t.Fatal(err)
	}
}

// settle does all work except applying.
func (h *byHand) settle() {
	h.t.Helper()
	for again := true; again; {
		again = h.StepLoop(0) || h.StepSnapshots()
		did, err := h.log.Turn()
		if err != nil {
			h.t.Fatal(err)
		}
		again = again || did
	}
}

// threeEntries starts member 1 of 3, and sends it a snapshot at index 10 and the entries 11 to 13. All but the last
// entry are known to be committed. Then it ends the host.
func (h *byHand) threeEntries(spec Spec) {
	h.t.Helper()
	if err := h.Lifecycle.Start(spec); err != nil {
		h.t.Fatal(err)
	}
	h.settle()
	sendSum(h.t, h.Host, spec, 10, 100)
	h.settle()
	for i := uint64(11); i <= 13; i++ {
		h.receive(i)
	}
	if err := h.log.Close(); err != nil {
		h.t.Fatal(err)
	}
}

// receive sends the member one entry, as from its leader. All entries before it are committed.
func (h *byHand) receive(index uint64) {
	h.t.Helper()
	b := binary.LittleEndian.AppendUint64(nil, uint64(g1))
	b = consensus.AppendMessage(b, &consensus.Message{Kind: consensus.MsgAppend, From: 2, To: 1, Term: 5, Index: index - 1, LogTerm: 5, Commit: index - 1,
		Entries: []consensus.Entry{{Index: index, Term: 5, Kind: consensus.EntryEmpty}}})
	h.Messages(8, 1, [][]byte{b}, nil)
	h.settle()
}

var oneOfThree = Spec{Group: g1, Member: 1, Name: "g", Type: "sum", Config: rsm.EncodeConfig(quick), InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 8}, {Member: 3, Node: 9}}}

// A member that has just started gets a snapshot before its apply worker has restored the old one. Then the newer one
// is restored, and the queued entries that follow the older one are skipped.
func TestSnapshotInstalledBeforeTheFirstRestore(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)

	h.boot()
	h.settle() // the first restore, and the entries behind it, are queued
	sendSum(t, h.Host, oneOfThree, 20, 200)
	h.settle()
	for h.StepApply() {
	}
	h.settle()
	if info, _ := h.Directory.Info(g1); info.Failed != nil {
		t.Fatal(info.Failed)
	}
	b, err := h.Calls.QueryLocal(t.Context(), g1, typedef.Query{})
	if err != nil || binary.LittleEndian.Uint64(b) != 200 {
		t.Fatalf("%x, %v", b, err)
	}
	if index, _, _ := h.Calls.Applied(ident.GroupID(g1)); index != 20 {
		t.Fatal("applied", index)
	}
}

// A member whose log cannot be read is stopped, so that it is replaced. This happens only if the errors last, not at
// the first one.
func TestMemberWhoseLogStaysUnreadableIsStopped(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)
	broken := errors.New("the disk does not answer")
	h.boot()
	h.fs.SetReadFault(func(crashfs.Op) error { return broken })
	failed := func() error {
		h.Tick()
		h.settle()
		info, _ := h.Directory.Info(g1)
		return info.Failed
	}
	if err := failed(); err != nil {
		t.Fatalf("stopped at once: %v", err)
	}
	h.time.now += unreadableTimeout
	if err := failed(); err != nil {
		t.Fatalf("stopped after %s: %v", unreadableTimeout, err)
	}
	h.time.now++
	if err := failed(); !errors.Is(err, group.ErrMemberFailed) || !errors.Is(err, broken) {
		t.Fatalf("after more than %s: %v", unreadableTimeout, err)
	}
}
