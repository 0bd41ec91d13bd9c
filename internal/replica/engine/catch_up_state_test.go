package engine

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// moreThanATail returns calls whose entries no record keeps. The last one moves the object's timer.
func moreThanATail() []string {
	return append(slices.Repeat([]string{"step"}, residency.MaxTail+8), "soon")
}

// missATail leaves node 3 stopped, with a log that no other node can continue. It returns the end of their logs.
func (o *sleepyObject) missATail() (last uint64) {
	last = o.missCalls(moreThanATail()...)
	o.awaitUnloaded(g1, 1, 2)
	return last
}

// catchUpAsARecord starts node 3, and waits until it has acknowledged the log of a leader that was not loaded for that.
func (o *sleepyObject) catchUpAsARecord() {
	o.t.Helper()
	o.withoutLoads(func() {
		o.start(3)
		o.eventually("node 3 acknowledges the state", func() bool { return o.counts(1).CaughtUp == 1 })
	}, 1)
}

func TestHazard119_ARecordAcceptsTheStateOfItsLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		last := o.missATail()
		elections := o.countElections()
		o.withoutLoads(func() {
			o.start(3)
			o.awaitCaughtUp(last)
			time.Sleep(5 * time.Second)
		}, 1, 2)
		if loads := o.counts(3).Loads; loads != 0 || elections.Load() != 0 {
			t.Errorf("node 3 has loaded %d members, and there were %d requests for votes", loads, elections.Load())
		}
		_, leader := o.host(1).find(g1)
		_, u := o.host(3).find(g1)
		if u.Index != last || u.Due != leader.Due || o.counts(3).Tails != 0 || o.hasLog(3, g1) {
			t.Errorf("the returned record is %+v, and the leader's %+v", u.Numbers, leader.Numbers)
		}

		for id := range ident.NodeID(3) {
			o.stop(id + 1)
		}
		for _, id := range []ident.NodeID{1, 3} {
			o.start(id)
			if info, _ := o.host(id).Directory.Info(g1); !info.Unloaded {
				t.Errorf("the next start of node %d loads the member", id)
			}
		}
		if _, u := o.host(3).find(g1); u != nil && u.Due != leader.Due {
			t.Errorf("after a start, the record is due at %d, want %d", u.Due, leader.Due)
		}
		if got := int(o.commandAt(3, g1, behavingCommand("step"))[0]); got != o.sum+1 {
			t.Errorf("the returned node leads with the sum %d, want %d", got, o.sum+1)
		}
	})
}

func TestHazard119_ARecordFollowsOnFromAnAcceptedState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		last := o.missATail()
		o.start(3)
		o.awaitCaughtUp(last)
		o.stop(2)
		o.withoutLoads(func() { o.call("step") }, 3)
		o.eventually("node 3 knows the commit", func() bool {
			_, u := o.host(3).find(g1)
			return u == nil || u.Index > last
		})
		o.wantLocal(3)
	})
}

func TestHazard119_AFollowerInMemoryAcceptsTheStateOfARecord(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		last := o.missATail()
		o.loses.Store(new(func(m *consensus.Message) bool {
			if m.Kind != consensus.MsgSnapshot {
				return false
			}
			_, err := o.host(3).loader.loaded(t.Context(), g1)
			if err != nil {
				t.Error(err)
			}
			return false
		}))
		o.catchUpAsARecord()
		if loads := o.counts(3).Loads; loads != 1 {
			t.Errorf("node 3 has loaded %d members, want 1", loads)
		}
		o.awaitCaughtUp(last)
		o.wantLocal(3)
	})
}

// A record with a state whose leader has a lease would vote too early.
func TestHazard119_OnlyALoadedMemberAcceptsAStateWithOtherSettings(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		o.missCalls("step")
		status, err := o.host(1).Directory.Status(t.Context(), g1)
		if err != nil {
			t.Fatal(err)
		}
		config := status.Config
		config.SessionTTL *= 2
		o.configure(config)
		o.awaitUnloaded(g1, 1, 2) // the next leader in memory finds the settings in its snapshot
		last := o.missATail()
		o.catchUpAsARecord()
		o.awaitCaughtUp(last)
		if o.counts(3).Loads == 0 {
			t.Error("node 3 has adopted the settings without a load")
		}
		o.wantLocal(3)
	})
}

// commitHook is a store that calls a function before it commits a snapshot, and fails with its error.
type commitHook struct {
	store.Store
	before func() error
}

func (s commitHook) CreateSnapshot(k store.Key) (store.SnapshotWriter, error) {
	w, err := s.Store.CreateSnapshot(k)
	return hookedWriter{w, s.before}, err
}

type hookedWriter struct {
	store.SnapshotWriter
	before func() error
}

func (w hookedWriter) Commit(s store.Snapshot) error {
	err := w.before()
	if err != nil {
		return err
	}
	return w.SnapshotWriter.Commit(s)
}

// holdCommits starts node 3, and returns once its first snapshot waits. Each commit takes its result from the channel.
func (o *sleepyObject) holdCommits() chan<- error {
	results, waits := make(chan error), make(chan struct{})
	first := sync.OnceFunc(func() { close(waits) })
	o.nodes[3].store = commitHook{o.nodes[3].store, func() error { first(); return <-results }}
	o.start(3)
	<-waits
	synctest.Wait()
	return results
}

func TestHazard119_AStateIsAcknowledgedOnlyOnceItIsStored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		last := o.missATail()
		results := o.holdCommits()
		results <- store.ErrFull
		synctest.Wait()
		if o.counts(1).CaughtUp != 0 {
			t.Error("node 3 has acknowledged a state that its store has refused")
		}
		close(results)
		o.awaitCaughtUp(last)
		o.wantLocal(3)
	})
}

func TestHazard119_ALoadAndTheJournalSeeAnAcceptedState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		o.missATail()
		results := o.holdCommits()
		position, _, _ := o.host(3).Directory.Appended(0)
		answer := make(chan []byte)
		go func() {
			b, _ := o.host(3).Calls.QueryLocal(t.Context(), g1, typedef.ReadQuery(behavingCommand("get").Body))
			answer <- b
		}()
		synctest.Wait()
		close(results)
		if b := <-answer; len(b) == 0 || int(b[0]) != o.sum {
			t.Errorf("the query that has waited for the state returns %v, want %d", b, o.sum)
		}
		_, groups, known := o.host(3).Directory.Appended(position)
		if !known || !slices.Equal(groups, []ident.GroupID{g1}) {
			t.Errorf("the journal has %v (known: %v)", groups, known)
		}
	})
}

func TestHazard119_AnAcceptedStateSurvivesWithTheOldLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		last := o.missATail()
		results := o.holdCommits()
		oldLog := o.nodes[3].fs.Clone()
		close(results)
		o.awaitCaughtUp(last)
		for id := range ident.NodeID(3) {
			o.stop(id + 1)
		}
		o.nodes[3].fs = oldLog // as if a crash had prevented its deletion
		o.start(3)
		o.eventually("node 3 has loaded the member", func() bool {
			return o.host(3).Directory.LogEnd(t.Context(), g1).Last == last
		})
		o.wantLocal(3)
		o.start(1)
		if got := int(o.commandAt(3, g1, behavingCommand("step"))[0]); got != o.sum+1 {
			t.Errorf("the returned node leads with the sum %d, want %d", got, o.sum+1)
		}
	})
}
