package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// follower is the last one of three members. Its log ends at index 2.
type follower struct {
	*cluster
	h *Host
}

func newFollower(t *testing.T) *follower {
	c := newCluster(t, 1, sumType)
	config := quick
	config.ElectionTimeout = time.Minute // its leader sends no heartbeats
	spec := Spec{Group: g1, Member: 1, Name: "g", Type: "sum", Config: rsm.EncodeConfig(config), InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 8}, {Member: 3, Node: 9}}}
	f := &follower{c, c.host(ident.NodeID(1))}
	if err := f.h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	f.send(2)
	f.eventually("the first entry is durable", func() bool { return f.status().Durable == 2 })
	return f
}

// send sends the member one entry, as from its leader. The entry is not committed.
func (f *follower) send(index uint64) {
	f.sendBody(index, logentry.AppendItem(logentry.AppendHeader(nil, 1), &protocol.Item{Body: number(7)}))
}

func (f *follower) sendBody(index uint64, body []byte) {
	msg := consensus.Message{Kind: consensus.MsgAppend, From: 2, To: 1, Term: 50, Index: index - 1, LogTerm: 50,
		Entries: []consensus.Entry{{Index: index, Term: 50, Data: body}}}
	if index == 2 {
		msg.LogTerm = 1
	}
	f.h.Messages(8, 1, [][]byte{consensus.AppendMessage(appendUint64(nil, uint64(g1)), &msg)}, nil)
}

func (f *follower) status() consensus.Status {
	s, err := f.h.Directory.Status(f.t.Context(), g1)
	if err != nil {
		f.t.Fatal(err)
	}
	return s.Core
}

// export returns the sum that is exported.
func (f *follower) export(number uint64) (UnsafeExport, uint64) {
	f.t.Helper()
	s, state, err := f.h.Snapshots.ExportUnsafe(f.t.Context(), g1, number)
	if err != nil {
		f.t.Fatal(err)
	}
	defer state.Close()
	var read rsm.State
	read.Init(program.Identity{Type: sumType, KnownRules: feature.Newest}, quick, 0, 0)
	if err := read.Restore(state, s.Index); err != nil {
		f.t.Fatal(err)
	}
	return s, read.Machine().(*sum).n
}

func (f *follower) unfence(number uint64) {
	f.t.Helper()
	if err := f.h.Snapshots.Unfence(g1, number); err != nil {
		f.t.Fatal(err)
	}
}

// processed returns when the event loop has handled all messages that were sent before.
func (f *follower) processed() { f.status(); f.status() }

// takesEntries waits until the member accepts entry 3.
func (f *follower) takesEntries() {
	f.t.Helper()
	f.eventually("the member takes part", func() bool {
		f.send(3)
		s := f.status()
		return s.Durable == 3 && s.DurableTerm == 50
	})
}

// The exported state contains all durable entries, and no entry whose write hangs.
func TestExportUnsafeHasWhatIsDurable(t *testing.T) {
	inBubble(t, testExportUnsafeHasWhatIsDurable)
}

func testExportUnsafeHasWhatIsDurable(t *testing.T) {
	f := newFollower(t)
	open := make(chan struct{})
	f.nodes[1].fs.SetFault(func(op crashfs.Op) error {
		if op.Kind == "sync" {
			<-open
		}
		return nil
	})
	f.send(3)
	f.eventually("the second entry is on its way", func() bool { return f.status().Last == 3 })
	if s, n := f.export(1); s != (UnsafeExport{Index: 2, Term: 50, Rules: 1, Leader: 8}) || n != 7 {
		t.Errorf("exported %+v with %d, entry 2 is durable", s, n)
	}
	close(open)
	f.eventually("the second entry is on the disk", func() bool {
		late, m := 0, f.h.member(g1)
		m.loop.callWait(func() { late = len(m.unreportedWrites()) })
		return late > 0
	})
	if durable := f.status().Durable; durable != 2 {
		t.Errorf("entry %d is acknowledged, and was not exported", durable)
	}
	f.unfence(1)
	f.eventually("what was on its way is acknowledged", func() bool { return f.status().Durable == 3 })
}

// The exported state has entries that may not be committed; the member's own state does not.
func TestExportUnsafeDoesNotChangeTheMember(t *testing.T) {
	inBubble(t, testExportUnsafeDoesNotChangeTheMember)
}

func testExportUnsafeDoesNotChangeTheMember(t *testing.T) {
	f := newFollower(t)
	before, at := f.local(1, g1), f.status().Applied
	if _, n := f.export(1); n == before {
		t.Fatalf("%d is exported, and applied", n)
	}
	if now, index := f.local(1, g1), f.status().Applied; now != before || index != at {
		t.Errorf("its state was %d at %d and is %d at %d", before, at, now, index)
	}
	f.unfence(1)
	f.takesEntries()
}

// After its log was read, the member must not help to acknowledge anything: that would be lost.
func TestFencedMemberAcknowledgesNothing(t *testing.T) {
	inBubble(t, testFencedMemberAcknowledgesNothing)
}

func testFencedMemberAcknowledgesNothing(t *testing.T) {
	f := newFollower(t)
	f.export(1)
	f.send(3)
	f.h.Lifecycle.Campaign(g1)
	f.processed()
	if s := f.status(); s.Last != 2 || s.Role != consensus.Follower || s.Term != 50 {
		t.Errorf("fenced, and it is %+v", s)
	}
	if again, _ := f.export(1); again.Index != 2 {
		t.Fatalf("a second export: %+v", again)
	}
	f.unfence(1)
	f.takesEntries()
}

// A recovery may still replace the group by the exported state. Until it is certain that this will not happen, the
// member stays fenced, even after a restart.
func TestFenceSurvivesARestart(t *testing.T) { inBubble(t, testFenceSurvivesARestart) }

func testFenceSurvivesARestart(t *testing.T) {
	f := newFollower(t)
	f.export(2)
	f.stop(1)
	f.start(1)
	f.h = f.host(1)
	f.send(3)
	f.h.Lifecycle.Campaign(g1)
	f.processed()
	if s := f.status(); s.Last != 2 || s.Role != consensus.Follower {
		t.Errorf("fenced, and it is %+v", s)
	}
	f.unfence(1) // the end of an earlier recovery does not end this fence
	f.send(3)
	f.processed()
	if info, _ := f.h.Directory.Info(g1); info.Fenced != 2 || f.status().Last != 2 {
		t.Errorf("%+v", info)
	}
	if _, _, err := f.h.Snapshots.ExportUnsafe(t.Context(), g1, 1); !errors.Is(err, applier.ErrExportRefused) {
		t.Errorf("a late export of an earlier recovery: %v", err)
	}
	f.unfence(2)
	f.takesEntries()
	f.stop(1)
	f.start(1)
	if info, _ := f.host(1).Directory.Info(g1); info.Fenced != 0 {
		t.Errorf("fenced again by a restart: %+v", info)
	}
}

// If the log cannot be applied to its end, the export fails and the member continues.
func TestFailedExportFencesNobody(t *testing.T) { inBubble(t, testFailedExportFencesNobody) }

func testFailedExportFencesNobody(t *testing.T) {
	f := newFollower(t)
	f.sendBody(3, []byte("no batch"))
	f.eventually("it is durable", func() bool { return f.status().Durable == 3 })
	if s, _, err := f.h.Snapshots.ExportUnsafe(t.Context(), g1, 1); err == nil {
		t.Fatalf("%+v", s)
	}
	f.eventually("the member takes part", func() bool {
		f.send(4)
		return f.status().Durable == 4
	})
}

// If the log was compacted, the export begins with the snapshot.
func TestExportUnsafeBeginsWithTheSnapshot(t *testing.T) {
	inBubble(t, testExportUnsafeBeginsWithTheSnapshot)
}

func testExportUnsafeBeginsWithTheSnapshot(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 2000, 4000
	c.add(g1, "sum", config, 1, 2, 3)
	status := func(id ident.NodeID) consensus.Status {
		s, err := c.host(id).Directory.Status(t.Context(), g1)
		if err != nil {
			t.Fatal(err)
		}
		return s.Core
	}
	id := ident.NodeID(1)
	for status(id).First <= 2 {
		c.command(g1, Proposal{Body: number(1)})
	}
	want := c.query(g1)
	c.eventually("the member has all of it", func() bool { return c.local(id, g1) == want })
	c.stop(2)
	c.stop(3)
	c.eventually("it leads no more", func() bool { return status(id).Role != consensus.Leader })
	if s, n := (&follower{c, c.host(id)}).export(1); n != want {
		t.Errorf("%+v with %d; want %d", s, n, want)
	}
}

// The end of a group is the last thing in its log. The state before it must not become a group again.
func TestExportUnsafeRefusesAGroupThatEnds(t *testing.T) {
	inBubble(t, testExportUnsafeRefusesAGroupThatEnds)
}

func testExportUnsafeRefusesAGroupThatEnds(t *testing.T) {
	f := newFollower(t)
	f.sendBody(3, logentry.AppendItem(logentry.AppendHeader(nil, 1), &protocol.Item{Kind: protocol.ItemEndUnused, Body: number(2)}))
	f.eventually("the end is durable", func() bool { return f.status().Durable == 3 })
	if _, _, err := f.h.Snapshots.ExportUnsafe(t.Context(), g1, 1); !errors.Is(err, protocol.ErrEnded) {
		t.Errorf("the export: %v", err)
	}
	if info, _ := f.h.Directory.Info(g1); info.Fenced != 0 {
		t.Error("the member is fenced")
	}
}

// Hazard 93: the commands of a group's first session are applied again when a recovery reads the log, also if there is no snapshot.
func TestHazard93_ARecoveryKnowsTheFirstSession(t *testing.T) {
	inBubble(t, testARecoveryKnowsTheFirstSession)
}

func testARecoveryKnowsTheFirstSession(t *testing.T) {
	f := newFollower(t)
	f.sendBody(3, logentry.AppendItem(logentry.AppendHeader(nil, 1), &protocol.Item{Session: session.FirstSession(g1), Sequence: 1 << session.SlotBits, Body: number(5)}))
	f.eventually("the command is durable", func() bool { return f.status().Durable == 3 })
	if s, n := f.export(1); s.Index != 3 || n != 7+5 {
		t.Errorf("exported %d at %d, want 12 at 3", n, s.Index)
	}
}
