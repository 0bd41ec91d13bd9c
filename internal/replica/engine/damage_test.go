package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

func (h *byHand) failure() error {
	for h.settle(); h.StepApply(); h.settle() {
	}
	info, _ := h.Directory.Info(g1)
	return info.Failed
}

// A leader commits by a heartbeat only what its follower has acknowledged. A follower that lacks it stops, also after a restart.
func TestHazard139_AFollowerThatLacksWhatItAcknowledgedStops(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)
	h.boot()
	heartbeat := func(term, commit uint64) error {
		b := binary.LittleEndian.AppendUint64(nil, uint64(g1))
		h.Messages(8, 1, [][]byte{consensus.AppendMessage(b, &consensus.Message{Kind: consensus.MsgHeartbeat, From: 2, To: 1, Term: term, Commit: commit, LogTerm: term})}, nil)
		return h.failure()
	}
	if err := errors.Join(h.failure(), heartbeat(5, 13), heartbeat(4, 14)); err != nil {
		t.Fatal(err)
	}
	if err := heartbeat(5, 14); !errors.Is(err, damage.ErrSetBack) {
		t.Fatalf("it has entries up to 13, hears that it acknowledged 14, and its failure is %v", err)
	}
	h.fs.Crash(nil)
	h.boot()
	if err := h.failure(); !errors.Is(err, damage.ErrSetBack) {
		t.Fatalf("after a restart its failure is %v", err)
	}
}

// A first leader sends entries before its disk shows anything. So after a restart, a member without a record may have led term 1.
func TestHazard139_AMemberWithoutARecordIsTrustedAsTold(t *testing.T) {
	for trust, want := range map[damage.Trust]struct {
		leads  bool
		failed error
	}{damage.TrustNew: {leads: true}, damage.TrustNoLead: {}, damage.TrustNone: {failed: damage.ErrSetBack}} {
		h := newByHand(t)
		h.Lifecycle.SetTrust(trust)
		if err := h.Lifecycle.Start(oneOfThree); err != nil {
			t.Fatal(err)
		}
		failed := h.failure()
		if info, _ := h.Directory.Info(g1); (info.Role == consensus.Leader) != want.leads || !errors.Is(failed, want.failed) {
			t.Errorf("trust %d: role %v, failure %v", trust, info.Role, failed)
		}
	}
}

// newFrom is a Witness that has never had a group from this one on.
type newFrom ident.GroupID

func (newFrom) Has(ident.GroupID)               {}
func (n newFrom) NeverHad(g ident.GroupID) bool { return g >= ident.GroupID(n) }

// Nothing could rebuild the only member of a group that is placed while its node deals with an old node.db.
func TestHazard139_TheOnlyMemberOfANewGroupStartsAfterASetBack(t *testing.T) {
	for first, want := range map[ident.GroupID]error{g1: nil, g1 + 1: damage.ErrSetBack} {
		h, alone := newByHand(t), oneOfThree
		alone.InitialVoters = alone.InitialVoters[:1]
		h.Lifecycle.SetWitness(newFrom(first))
		h.Lifecycle.SetTrust(damage.TrustNone)
		if err := h.Lifecycle.Start(alone); err != nil {
			t.Fatal(err)
		}
		if failed := h.failure(); !errors.Is(failed, want) {
			t.Errorf("groups are new from %s: failure %v", first, failed)
		}
	}
}

// rottenStore damages the bodies of snapshots until one is written again.
type rottenStore struct {
	store.Store
	rotten atomic.Bool
}

// OpenSnapshot returns a body that makes no sense from its first byte on, and fails its checksum at the end.
func (s *rottenStore) OpenSnapshot(k store.Key) (store.Snapshot, io.ReadCloser, error) {
	info, body, err := s.Store.OpenSnapshot(k)
	if err == nil && s.rotten.Load() {
		body = io.NopCloser(io.MultiReader(bytes.NewReader(bytes.Repeat([]byte{0xff}, int(info.Size-1))), iotest.ErrReader(store.ErrCorrupt)))
	}
	return info, body, err
}

func (s *rottenStore) CreateSnapshot(k store.Key) (store.SnapshotWriter, error) {
	w, err := s.Store.CreateSnapshot(k)
	return healingWriter{w, s}, err
}

type healingWriter struct {
	store.SnapshotWriter
	s *rottenStore
}

func (w healingWriter) Commit(info store.Snapshot) error {
	defer w.s.rotten.Store(false)
	return w.SnapshotWriter.Commit(info)
}

// A flipped bit may confuse the reader of a snapshot before the checksum fails. That is damage too, so the member is replaced.
func TestHazard140_ASnapshotThatMakesNoSenseIsDamaged(t *testing.T) {
	h := newByHand(t)
	h.threeEntries(oneOfThree)
	rotten := &rottenStore{Store: h.kept}
	rotten.rotten.Store(true)
	h.kept = rotten
	h.boot()
	if err := h.failure(); !damage.Is(err) {
		t.Fatalf("its failure is %v", err)
	}
}

// The snapshot of a leader in memory is damaged, and a follower needs it.
func TestHazard140_ALeaderWritesADamagedSnapshotAgain(t *testing.T) {
	inBubble(t, testALeaderWritesADamagedSnapshotAgain)
}

func testALeaderWritesADamagedSnapshotAgain(t *testing.T) {
	c := newCluster(t, 3, sumType)
	stores := make(map[uint64]*rottenStore)
	for id, n := range c.nodes {
		c.stop(id)
		stores[uint64(id)] = &rottenStore{Store: n.store}
		n.store = stores[uint64(id)]
		c.start(id)
	}
	c.add(g1, "sum", quick, 1, 2, 3)
	c.leader(g1)
	c.stop(3)
	c.command(g1, Proposal{Body: number(7)})
	for _, id := range []uint64{1, 2} { // either may lead
		h := c.host(ident.NodeID(id))
		c.eventually("the command is applied", func() bool { return c.local(ident.NodeID(id), g1) == 7 })
		m := h.member(g1)
		applied, _, _ := h.Calls.Applied(g1)
		c.eventually("the log is compacted", func() bool {
			m.applier.Snapshots.WantSnapshot(func(error) {})
			logged, _ := h.wal.Load(m.disk.LogKey())
			return logged.Base >= applied
		})
		c.stop(ident.NodeID(id)) // so that it has no entries in memory either
		c.start(ident.NodeID(id))
		c.eventually("the snapshot is restored", func() bool { return c.local(ident.NodeID(id), g1) == 7 })
		stores[id].rotten.Store(true)
	}
	c.start(3)
	c.eventually("the follower has the state", func() bool { return c.local(3, g1) == 7 })
}
