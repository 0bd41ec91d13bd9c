package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// gatedStore commits snapshots as a disk store does, without its caller. While it is shut, they wait for the test.
type gatedStore struct {
	store.Store
	shut    atomic.Bool
	waiting chan func(error) // each commits a snapshot, or fails with the error
}

type gatedWriter struct {
	store.SnapshotWriter
	gate *gatedStore
}

func (s *gatedStore) CreateSnapshot(k store.Key) (store.SnapshotWriter, error) {
	w, err := s.Store.CreateSnapshot(k)
	return gatedWriter{w, s}, err
}

func (w gatedWriter) CommitThen(s store.Snapshot, done func(error)) {
	commit := func(err error) {
		if err == nil {
			err = w.Commit(s)
		}
		done(err)
	}
	if w.gate.shut.Load() {
		w.gate.waiting <- commit
	} else {
		go commit(nil)
	}
}

// deferring returns a node without memory, whose member of g1 has left it with the sum 6. Its snapshot has 5, and the next one waits at the gate.
func deferring(t *testing.T) (c *cluster, commit func(error)) {
	c = newCluster(t, 1, sumType)
	c.stop(1)
	gate := &gatedStore{Store: c.nodes[1].store, waiting: make(chan func(error), 1)}
	c.nodes[1].store, c.memory = gate, 1
	c.start(1)
	c.add(g1, "sum", neverDue, 1)
	c.raiseRules(g1)
	c.command(g1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 1)
	c.eventually("the first snapshot has replaced the log", func() bool { return !c.hasLog(1, g1) })
	for add := uint64(1); ; add = 0 {
		gate.shut.Store(true)
		c.command(g1, Proposal{Body: number(add)})
		c.eventually("a snapshot is at the gate", func() bool { return len(gate.waiting) > 0 })
		commit = <-gate.waiting
		gate.shut.Store(false)
		if info, _ := c.host(1).Directory.Info(g1); info.Unloaded {
			return c, commit
		}
		commit(nil) // its apply worker was not done in time
		c.awaitUnloaded(g1, 1)
	}
}

func (c *cluster) hasLog(id ident.NodeID, g ident.GroupID) bool {
	info, _ := c.host(id).Directory.Info(g)
	_, found := c.nodes[id].log.Load(wal.Member{Group: uint64(g), ID: uint64(info.Member)})
	return found
}

// Hazard 217: a member leaves the memory before its snapshot is durable. Its log stays until then.
func TestHazard217_TheLogStaysUntilTheSnapshotIsDurable(t *testing.T) {
	t.Parallel()
	c, commit := deferring(t)
	if !c.hasLog(1, g1) {
		t.Error("the log is gone before the snapshot is durable")
	}
	commit(nil)
	c.eventually("the log is deleted", func() bool { return !c.hasLog(1, g1) })
	if bytes := c.host(1).Reports.MemberCounts().Bytes; bytes != 0 {
		t.Errorf("%d bytes are still counted", bytes)
	}
	c.stop(1)
	c.start(1)
	if info, _ := c.host(1).Directory.Info(g1); !info.Unloaded {
		t.Error("a start has loaded the member")
	}
	if n := c.local(1, g1); n != 6 {
		t.Errorf("the sum is %d", n)
	}
}

// Hazard 217: a call comes while the snapshot is written. It loses nothing, whether that succeeds or not.
func TestHazard217_ALoadWaitsForTheSnapshot(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, outcome := range []error{nil, store.ErrFull, errors.New("refused")} {
		c, commit := deferring(t)
		loaded := make(chan error, 1)
		c.host(1).loader.load(g1, true, 0, func(err error) { loaded <- err })
		c.add(g1+1, "sum", quick, 1) // gives the load time
		if len(loaded) > 0 {
			t.Error("the load has not waited")
		}
		commit(outcome)
		if err := <-loaded; err != nil {
			t.Fatal(err)
		}
		c.command(g1, Proposal{Body: number(10)})
		c.stop(1)
		c.start(1)
		c.eventually("the sum is 16", func() bool { return c.local(1, g1) == 16 })
	}
}

func TestCloseWritesDeferredSnapshots(t *testing.T) {
	t.Parallel()
	const g2 = g1 + 1
	c, commit := deferring(t)
	h := c.host(1)
	context.AfterFunc(h.ctx, func() { commit(nil) }) // until then the store has the snapshot of g1, so no more are written
	c.add(g2, "sum", neverDue, 1)
	c.raiseRules(g2)
	for add, before := uint64(7), h.members.DeferredBytes(); add > 0 || h.members.DeferredBytes() == before; add = 0 {
		c.command(g2, Proposal{Body: number(add)})
		c.awaitUnloaded(g2, 1)
	}
	c.stopSaving(1, time.Minute)
	c.start(1)
	if info, _ := c.host(1).Directory.Info(g2); !info.Unloaded || c.hasLog(1, g2) {
		t.Errorf("after a start the member is unloaded: %v, and has a log: %v", info.Unloaded, c.hasLog(1, g2))
	}
	if n := c.local(1, g2); n != 7 {
		t.Errorf("the sum is %d", n)
	}
}

// While a node churns, a member that has been away for long leaves after its call, and one that has just left stays.
func TestOnlyMembersThatComeBackSoonStayWhileANodeChurns(t *testing.T) {
	t.Parallel()
	const capacity = 100
	c := newCluster(t, 1, sumType)
	c.stop(1)
	c.memory = capacity * residency.MemberOverhead
	c.start(1)
	config := drowsy()
	config.UnloadAfter = time.Hour
	h := c.host(1)
	for range capacity {
		h.memory.LeftEarly()
	}
	c.add(g1, "sum", config, 1)
	c.command(g1, Proposal{Body: number(1)})
	c.awaitUnloaded(g1, 1) // a new one has not come back
	passes := func() (passing bool) {
		must[*member](t)(h.loader.onMember(g1, func(m *member) { passing = m.stay.passing }))
		return passing
	}
	for range capacity {
		h.memory.LeftEarly()
	}
	if !passes() {
		t.Error("a member stays that has been away for long")
	}
	c.command(g1, Proposal{Body: number(1)})
	c.awaitUnloaded(g1, 1)
	if passes() {
		t.Error("a member leaves again that has just come back")
	}
}
