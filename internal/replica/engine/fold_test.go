package engine

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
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

// foldingObject returns an object whose record on node 2 is folding its tail. The snapshot waits at the gate.
func foldingObject(t *testing.T) (o *sleepyObject, commit func(error)) {
	o = newSleepyObject(t)
	o.growTails("soon")
	o.stop(2)
	gate := &gatedStore{Store: o.nodes[2].store, waiting: make(chan func(error), 1)}
	gate.shut.Store(true)
	o.nodes[2].store, o.memory = gate, 1
	o.start(2)
	commit = <-gate.waiting
	gate.shut.Store(false)
	return o, commit
}

func (c *cluster) hasLog(id ident.NodeID, g ident.GroupID) bool {
	info, _ := c.host(id).Directory.Info(g)
	_, found := c.nodes[id].log.Load(wal.Member{Group: uint64(g), ID: uint64(info.Member)})
	return found
}

// The fold needs no load, and its snapshot keeps the vote and the due time.
func TestHazard217_TheLogStaysUntilTheSnapshotIsDurable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o, commit := foldingObject(t)
		time.Sleep(3 * time.Second)
		if !o.hasLog(2, g1) {
			t.Error("the log is gone before the snapshot is durable")
		}
		_, before := o.host(2).find(g1)
		commit(nil)
		o.eventually("the log is deleted", func() bool { return !o.hasLog(2, g1) })
		if c := o.counts(2); c.Bytes != 0 || c.Tails != 0 || c.Loads != 0 {
			t.Errorf("after the fold: %+v", c)
		}
		o.stop(2)
		o.start(2)
		o.wantDueSoon(2)
		if _, u := o.host(2).find(g1); u.Common.Term != before.Common.Term || u.Common.Vote != before.Common.Vote {
			t.Errorf("the record was %+v, and is %+v", before.Common, u.Common)
		}
		o.wantLocal(2)
	})
}

// A call and an entry come while the snapshot is written. Nothing is lost, whether that succeeds or not.
func TestHazard217_ALoadWaitsForTheSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, outcome := range []error{nil, store.ErrFull, errors.New("refused")} {
			o, commit := foldingObject(t)
			o.call("step")
			loaded := make(chan error, 1)
			o.host(2).loader.load(g1, false, 0, func(err error) { loaded <- err })
			time.Sleep(100 * time.Millisecond)
			if len(loaded) > 0 {
				t.Error("the load has not waited")
			}
			commit(outcome)
			if err := <-loaded; err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			o.wantLocal(2)
		}
	})
}

func TestTheSweepFoldsTailsWithinItsRound(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newLongLivedObject(t)
		o.growTails("step")
		o.withoutLoads(func() { time.Sleep(11 * time.Minute) }, 2)
		if o.counts(2).Tails != 0 || o.hasLog(2, g1) {
			t.Errorf("the tail is still there: %+v", o.counts(2))
		}
		o.withoutLoads(func() { o.growTails("step") }, 2)
		o.wantLocal(2)
	})
}

// While a node churns, a member that has been away for long leaves after its call, and one that has just left stays.
func TestOnlyMembersThatComeBackSoonStayWhileANodeChurns(t *testing.T) {
	inBubble(t, testOnlyMembersThatComeBackSoonStayWhileANodeChurns)
}

func testOnlyMembersThatComeBackSoonStayWhileANodeChurns(t *testing.T) {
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
		must[*member](t)(h.loader.onMember(g1, func(m *member) { passing = m.stay.probation > 0 }))
		return passing
	}
	for range capacity {
		h.memory.LeftEarly()
	}
	if !passes() {
		t.Error("a member stays that has been away for long")
	}
	for returns, want := range []bool{true, false} {
		c.command(g1, Proposal{Body: number(1)})
		c.awaitUnloaded(g1, 1)
		if passes() != want {
			t.Errorf("a member that has come back soon %d times leaves again: %t", returns+1, !want)
		}
	}
}
