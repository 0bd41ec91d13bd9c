package engine

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/saving"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// stopSaving stops a node that may take snapshots for some time, and returns the index of its snapshot of g1.
func (c *cluster) stopSaving(id ident.NodeID, limit time.Duration) uint64 {
	c.t.Helper()
	c.host(id).config.SaveOnClose = limit
	c.stop(id)
	s, _, err := c.nodes[id].store.SnapshotInfo(store.Key{Group: g1, Member: ident.MemberID(id)})
	if err != nil {
		c.t.Fatal(err)
	}
	return s.Index
}

func TestHazard172_AFollowerSavesWhatItHasOnlyStored(t *testing.T) {
	inBubble(t, testAFollowerSavesWhatItHasOnlyStored)
}

func testAFollowerSavesWhatItHasOnlyStored(t *testing.T) {
	c := newCluster(t, 2, sumType)
	c.add(g1, "sum", group.Config{HeartbeatInterval: 20 * time.Second, ElectionTimeout: time.Minute, SleepAfter: -1}, 1, 2)
	c.command(g1, Proposal{Body: number(1)})
	last, _, _ := c.host(1).Calls.Applied(g1)
	c.host(1).Lifecycle.ApplyStored(t.Context()) // no heartbeat comes by itself
	c.host(2).Lifecycle.ApplyStored(t.Context())
	if saved := c.stopSaving(2, time.Minute); saved != last {
		t.Fatalf("the snapshot is at %d, and the last command at %d", saved, last)
	}
	c.start(2)
	c.eventually("the next start compacts the log", func() bool {
		logged, _ := c.nodes[2].log.Load(wal.Member{Group: uint64(g1), ID: 2})
		return logged.Base == last
	})
}

func TestHazard172_AnUnloadedMemberSavesTheLogBehindItsSnapshot(t *testing.T) {
	inBubble(t, testAnUnloadedMemberSavesTheLogBehindItsSnapshot)
}

func testAnUnloadedMemberSavesTheLogBehindItsSnapshot(t *testing.T) {
	c := newCluster(t, 1, group.RawType("great", func() group.Machine { return new(great) }))
	c.add(g1, "great", drowsy(), 1)
	c.awaitUnloaded(g1, 1)
	c.command(g1, Proposal{Body: number(1)})
	c.awaitUnloaded(g1, 1)
	last, _, _ := c.host(1).Calls.Applied(g1)
	if len(saving.UnloadedWithLog(&c.host(1).members, c.host(1).store)) != 1 {
		t.Fatal("the member has no log behind its snapshot")
	}
	if saved := c.stopSaving(1, time.Minute); saved != last {
		t.Fatalf("the snapshot is at %d, and the last command at %d", saved, last)
	}
	c.start(1)
	if info, _ := c.host(1).Directory.Info(g1); !info.Unloaded || c.local(1, g1) != 1 {
		t.Errorf("after the restart: %+v", info)
	}
}

// A snapshot of a build that lacks a field would drop it. Without a command, there is no reason for that.
func TestCloseTakesNoSnapshotWithoutACommand(t *testing.T) {
	inBubble(t, testCloseTakesNoSnapshotWithoutACommand)
}

func testCloseTakesNoSnapshotWithoutACommand(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	first := c.stopSaving(1, time.Minute)
	c.start(1)
	c.register(g1)
	if second := c.stopSaving(1, time.Minute); first == 0 || second != first {
		t.Errorf("snapshots at %d and %d", first, second)
	}
}

// gated is a sum whose commands wait until the gate is closed.
type gated struct {
	sum
	entered *atomic.Bool
	gate    chan struct{}
}

func (g *gated) Apply(m group.Meta, b []byte) ([]byte, error) {
	g.entered.Store(true)
	<-g.gate
	return g.sum.Apply(m, b)
}

func TestCloseSavesTheOthersWhileACommandHangs(t *testing.T) {
	inBubble(t, testCloseSavesTheOthersWhileACommandHangs)
}

func testCloseSavesTheOthersWhileACommandHangs(t *testing.T) {
	entered, gate := new(atomic.Bool), make(chan struct{})
	c := newCluster(t, 1, sumType, group.RawType("gated", func() group.Machine { return &gated{entered: entered, gate: gate} }))
	c.add(g1, "sum", quick, 1)
	c.add(g1+1, "gated", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	c.host(c.leader(g1+1)).Calls.Propose(g1+1, Proposal{Body: number(1)}, func([]byte, error) {})
	c.eventually("the command runs", entered.Load)
	go func() {
		defer close(gate)
		for t.Context().Err() == nil && !strings.Contains(c.logged.String(), "members=1 reason=\"the time is over") {
			time.Sleep(2 * time.Millisecond)
		}
	}()
	if c.stopSaving(1, 2*time.Second) == 0 {
		t.Error("the other group has no snapshot")
	}
}

func TestCloseTakesNoSnapshotOnAFullDisk(t *testing.T) {
	inBubble(t, testCloseTakesNoSnapshotOnAFullDisk)
}

func testCloseTakesNoSnapshotOnAFullDisk(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", group.Config{SnapshotLeast: 1 << 30, SnapshotMost: 1 << 30}, 1)
	c.command(g1, Proposal{Body: number(1)})
	c.nodes[1].store = fullStore{c.nodes[1].store}
	c.stop(1)
	c.start(1)
	if c.query(g1) != 1 || c.stopSaving(1, time.Minute) != 0 || !strings.Contains(c.logged.String(), "the disk is full") {
		t.Errorf("the log says: %s", c.logged.String())
	}
	c.start(1)
	if n := c.query(g1); n != 1 {
		t.Errorf("the sum is %d", n)
	}
}

type fullStore struct{ store.Store }

func (fullStore) CreateSnapshot(store.Key) (store.SnapshotWriter, error) { return nil, store.ErrFull }
