package engine

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/saving"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// faulty is a store whose snapshots cannot be read while unreadable is set, and are not committed before goOn is
// closed.
type faulty struct {
	store.Store
	unreadable atomic.Pointer[error]
	resumed    atomic.Pointer[chan struct{}] // see pauseReads
	asked      atomic.Int64                  // how many snapshots were to be read
	read       atomic.Int64                  // and how many were
	goOn       chan struct{}
	open       atomic.Int64 // snapshots that are being written
}

// pauseReads makes reads of snapshots wait until resume is called. They wait for a channel, since a mutex would stop
// the virtual clock.
func (f *faulty) pauseReads() (resume func()) {
	resumed := make(chan struct{})
	f.resumed.Store(&resumed)
	return sync.OnceFunc(func() { close(resumed) })
}

func (f *faulty) OpenSnapshot(k store.Key) (store.Snapshot, io.ReadCloser, error) {
	f.asked.Add(1)
	if resumed := f.resumed.Load(); resumed != nil {
		<-*resumed
	}
	f.read.Add(1)
	if err := f.unreadable.Load(); err != nil {
		return store.Snapshot{}, nil, fmt.Errorf("store: open the snapshot of %s: %w", k, *err)
	}
	return f.Store.OpenSnapshot(k)
}

func (f *faulty) CreateSnapshot(k store.Key) (store.SnapshotWriter, error) {
	w, err := f.Store.CreateSnapshot(k)
	f.open.Add(1)
	return slowWriter{w, f}, err
}

type slowWriter struct {
	store.SnapshotWriter
	f *faulty
}

func (w slowWriter) Commit(s store.Snapshot) error {
	<-w.f.goOn
	w.f.open.Add(-1)
	return w.SnapshotWriter.Commit(s)
}

// withFaults starts the nodes of a cluster again, with stores that can fail.
func withFaults(c *cluster) map[ident.NodeID]*faulty {
	all := make(map[ident.NodeID]*faulty)
	for id, n := range c.nodes {
		c.stop(id)
		all[id] = &faulty{Store: n.store, goOn: make(chan struct{})}
		n.store = all[id]
		c.start(id)
	}
	return all
}

// Hazard 71: the node of a leader that cannot be loaded is alive, so the others would not notice. It tells them, also if it was cut off when
// it failed.
func TestHazard71_AGroupWhoseLeaderCannotBeLoadedElectsAnother(t *testing.T) {
	for _, failure := range []error{store.ErrCorrupt, syscall.EMFILE} {
		for _, cut := range []bool{false, true} {
			runInBubble(t, fmt.Sprintf("%v, cut off: %v", failure, cut), func(t *testing.T) {
				c := newCluster(t, 3, sumType)
				stores := withFaults(c)
				for _, s := range stores {
					close(s.goOn)
				}
				c.add(g1, "sum", drowsy(), 1, 2, 3)
				c.command(g1, Proposal{Body: number(5)})
				before := c.unloadedLeader(g1)
				stores[before].unreadable.Store(&failure)
				c.cutOff(before, cut)
				if _, err := c.try(before, g1, Proposal{Body: number(1)}); err == nil {
					t.Error("a member that cannot be loaded answers")
				}
				if cut {
					c.cutOff(before, false)
					c.eventually("the others hear the leader's node again, or have another leader already", func() bool {
						a, _ := c.host(before%3 + 1).Directory.Info(g1)
						b, _ := c.host((before+1)%3 + 1).Directory.Info(g1)
						return a.Leader != 0 && b.Leader != 0
					})
				}
				c.callAsRouter(before, g1)
				if info, _ := c.host(before).Directory.Info(g1); info.Failed != nil && (info.Role == consensus.Leader || info.Leader != 0) {
					t.Errorf("calls on its node would go to the failed member for ever: %+v", info)
				}
			})
		}
	}
}

// Hazard 71: a leader can also fail while its group sleeps in memory. The first calls wake the others.
func TestHazard71_AGroupWhoseLeaderFailsInItsSleepElectsAnother(t *testing.T) {
	inBubble(t, testAGroupWhoseLeaderFailsInItsSleepElectsAnother)
}

func testAGroupWhoseLeaderFailsInItsSleepElectsAnother(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := drowsy()
	config.UnloadAfter = -1
	c.add(g1, "sum", config, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	c.eventually("all members sleep", func() bool {
		for id := range c.nodes {
			if info, _ := c.host(id).Directory.Info(g1); !info.Asleep {
				return false
			}
		}
		return true
	})
	m := c.host(c.leader(g1)).member(g1)
	m.loop.callWait(func() { m.fail(store.ErrCorrupt) })
	c.callAsRouter(m.host.node, g1)
}

// callAsRouter calls a group until that succeeds: first a member on a node, then the leader that the others name, or any other.
func (c *cluster) callAsRouter(first ident.NodeID, g ident.GroupID) {
	c.t.Helper()
	c.commandTo(func(last error) ident.NodeID {
		if last == nil {
			return first
		}
		return cmp.Or(leaderIn(last), first%3+1)
	}, g, Proposal{Body: number(1)})
}

// inPlace is a sum that writes its snapshots in place, as machines without a cheap copy do.
type inPlace struct{ sum }

func (s *inPlace) SnapshotInPlace() (func(io.Writer) error, bool, error) {
	write, err := s.Snapshot()
	return write, true, err
}

// A thousand members fall asleep together. That delays no timer, and opens no file for each of them.
func TestManyMembersAreUnloadedTogether(t *testing.T) {
	inBubble(t, testManyMembersAreUnloadedTogether)
}

func testManyMembersAreUnloadedTogether(t *testing.T) {
	integration.Only(t)
	typ := newTower(&world{})
	c := newCluster(t, 1, typ, group.RawType("sum", func() group.Machine { return new(inPlace) }))
	stores := withFaults(c)
	config := quick
	config.SleepAfter = 50 * time.Millisecond
	c.add(2, "tower", config, 1)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g2", ring{Key: "bell", After: time.Hour}))
	const many = 1000
	for g := range ident.GroupID(many) {
		c.add(100+g, "sum", drowsy(), 1)
	}
	h, s := c.host(1), stores[1]
	c.eventually("all members sleep, and wait for their snapshots", func() bool { return h.Reports.MemberCounts().Asleep == many+1 && s.open.Load() > 0 })
	timed := h.member(2)
	timed.loop.callWait(func() {
		for _, m := range timed.loop.inOrder() {
			scheduleOf(m.loop).VisitAt(&m.place, 1)
		}
		timed.changeState(overdue)
		scheduleOf(timed.loop).VisitAt(&timed.place, 2) // after all others
		timed.loop.visitDue()
		if timed.core.Asleep() {
			t.Error("a timer waits until others are unloaded")
		}
	})
	if n := int(s.open.Load()); n >= saving.MaxLarge+len(h.loops) {
		t.Errorf("%d snapshots are written at the same time", n)
	}
	close(s.goOn)
	c.eventually("all are unloaded", func() bool { return h.Reports.MemberCounts().Unloaded == many })
}

// A member is unloaded after somebody has asked its event loop for the status.
func TestStatusOfAMemberThatIsBeingUnloaded(t *testing.T) {
	inBubble(t, testStatusOfAMemberThatIsBeingUnloaded)
}

func testStatusOfAMemberThatIsBeingUnloaded(t *testing.T) {
	c := newCluster(t, 1, sumType)
	config := quick
	config.SleepAfter = 50 * time.Millisecond
	c.add(g1, "sum", config, 1)
	c.command(g1, Proposal{Body: number(5)})
	h := c.host(1)
	c.eventually("it sleeps", func() bool { return h.Reports.MemberCounts().Asleep == 1 })
	c.snapshot(1, g1)
	m, goOn, status := h.member(g1), make(chan struct{}), make(chan Status, 1)
	c.eventually("it can be unloaded", func() (ready bool) {
		m.loop.callWait(func() {
			a := &m.applier
			saved, _ := m.core.SnapshotIndex()
			_, rests := m.core.Rest()
			ready = rests && saved == m.core.LastIndex() && !a.Snapshots.MayHaveRun() && a.Snapshots.MaySnapshot(m.loop.now())
		})
		return ready
	})
	m.loop.call(func() {
		<-goOn
		if m.loop.unload(m); !m.applier.Unloaded() {
			t.Error("it was not unloaded")
		}
	})
	go func() {
		s, err := h.Directory.Status(t.Context(), g1)
		if err != nil {
			t.Error(err)
		}
		status <- s
	}()
	c.eventually("the event loop is asked", func() bool {
		m.loop.mu.Lock()
		defer m.loop.mu.Unlock()
		return len(m.loop.inbox.calls) > 0
	})
	close(goOn)
	if s := <-status; !s.Info.Unloaded || s.Core.ID != 1 || s.Core.Last == 0 {
		t.Errorf("%+v", s)
	}
}

// While the disk hangs, commands for members that must be loaded do not fill the memory. But many small ones can wait.
func TestCallsThatWaitForALoadAreBounded(t *testing.T) {
	inBubble(t, testCallsThatWaitForALoadAreBounded)
}

func testCallsThatWaitForALoadAreBounded(t *testing.T) {
	c := newCluster(t, 1, sumType)
	s := withFaults(c)[1]
	close(s.goOn)
	c.add(g1, "sum", drowsy(), 1)
	c.command(g1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 1)
	h := c.host(1)
	var calls sync.WaitGroup
	refused := func(n int, body []byte) int {
		var all atomic.Int64
		for range n {
			calls.Add(1)
			h.Calls.Propose(g1, Proposal{Body: body}, func(_ []byte, err error) {
				if errors.Is(err, group.ErrOverloaded) {
					all.Add(1)
				}
				calls.Done()
			})
		}
		return int(all.Load())
	}
	resume := s.pauseReads()
	if n := refused(10_000, number(1)); n > 0 {
		t.Errorf("%d small commands were refused", n)
	}
	tooLarge := make([]byte, 1<<20+1) // which the member will notice
	if n := refused(100, tooLarge); n < 100-maxQueuedBytes>>20 {
		t.Errorf("only %d of 100 MiB were refused", n)
	}
	resume()
	calls.Wait()
	if n := c.query(g1); n != 10_005 {
		t.Errorf("the state is %d", n)
	}
	v := h.members.View()
	defer v.Close()
	if v.Counts().WaitingBytes != 0 {
		t.Errorf("%d bytes still wait", v.Counts().WaitingBytes)
	}
}

// Members that were asked for are not loaded when the host closes: there may be very many.
func TestCloseLoadsNoMembers(t *testing.T) { inBubble(t, testCloseLoadsNoMembers) }

func testCloseLoadsNoMembers(t *testing.T) {
	c := newCluster(t, 1, sumType)
	s := withFaults(c)[1]
	close(s.goOn)
	const many = 100
	for g := range ident.GroupID(many) {
		c.add(g1+g, "sum", drowsy(), 1)
	}
	h := c.host(1)
	c.eventually("all are unloaded", func() bool { return h.Reports.MemberCounts().Unloaded == many })
	for range parallelLoads { // so that all loads wait for a worker
		h.loader.loadWorkers.Push(func() { <-h.ctx.Done() })
	}
	before := s.read.Load()
	var calls sync.WaitGroup
	for g := range ident.GroupID(many) {
		calls.Add(1)
		h.Calls.Propose(g1+g, Proposal{Body: number(1)}, func([]byte, error) { calls.Done() })
	}
	c.stop(1)
	calls.Wait()
	if n := s.read.Load() - before; n > 0 {
		t.Errorf("%d members were loaded", n)
	}
}
