package engine

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// missCalls calls the object while node 3 is stopped, and returns the end of its log once it sleeps.
func (o *sleepyObject) missCalls(names ...string) (last uint64) {
	o.t.Helper()
	o.stop(3)
	o.eventually("node 3 is down", func() bool { return o.host(1).Health.gone(3) && o.host(2).Health.gone(3) })
	for _, name := range names {
		o.call(name)
	}
	o.eventually("the group sleeps", func() bool { return o.host(1).Health.behind.Of(g1) != nil })
	time.Sleep(time.Second)
	return o.host(1).Directory.LogEnd(o.t.Context(), g1).Last
}

func (o *sleepyObject) awaitCaughtUp(last uint64) {
	o.t.Helper()
	o.eventually("node 3 has everything, and nobody waits for it", func() bool {
		forgotten := o.host(1).Health.behind.Of(g1) == nil && o.host(2).Health.behind.Of(g1) == nil
		return forgotten && o.host(3).Directory.LogEnd(o.t.Context(), g1).Last == last
	})
}

// countElections counts the requests for votes from now on.
func (c *cluster) countElections() *atomic.Int64 {
	var requests atomic.Int64
	c.loses.Store(new(func(m *consensus.Message) bool {
		if m.Kind == consensus.MsgPreVote || m.Kind == consensus.MsgVote {
			requests.Add(1)
		}
		return false
	}))
	return &requests
}

func TestHazard119_AReturningNodeCatchesUpWithoutLoads(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		last := o.missCalls("step", "step", "soon")
		o.awaitUnloaded(g1, 1, 2)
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
		if _, u := o.host(3).find(g1); u.Index != last || u.Due != leader.Due {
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
		if got := int(o.commandAt(3, g1, behavingCommand("step"))[0]); got != o.sum+1 {
			t.Errorf("the returned node leads with the sum %d, want %d", got, o.sum+1)
		}
	})
}

func TestHazard119_ALeaderInMemorySleepsThroughACatchUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: 20 * time.Second}, 0)
		last := o.missCalls("step", "step")
		leader := o.host(1).member(g1)
		asleep := leader.published()
		o.start(3)
		o.eventually("the leader knows that node 3 has everything", func() bool {
			return o.host(1).Health.behind.Of(g1) == nil
		})
		if end := o.host(3).Directory.LogEnd(t.Context(), g1); end.Last != last || leader.published() != asleep {
			t.Errorf("node 3 has %d of %d entries, and the leader is %+v", end.Last, last, leader.published())
		}
		o.call("step")
	})
}

// The leader must not take the acknowledgement for one of the entries that it has added since.
func TestHazard119_ALateAnswerToACatchUpCountsForNothing(t *testing.T) {
	for name, unloadAfter := range map[string]time.Duration{"record": time.Millisecond, "in memory": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				o := newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: unloadAfter}, 0)
				o.missCalls("step")
				host := (*catchUpHost)(&o.host(1).loader)
				var early consensus.CatchUp
				host.loopOf(g1).callWait(func() { early, _, _ = host.plan(g1, 3) })
				if early.Last == 0 {
					t.Fatal("the leader would have to wake up")
				}
				o.call("step")
				time.Sleep(time.Second)
				host.CaughtUp(g1, early)
				synctest.Wait()
				if behind := &o.host(1).Health.behind; behind.Of(g1) == nil || !behind.HasNext() {
					t.Error("the leader has forgotten that node 3 is behind, or will not try again")
				}
			})
		})
	}
}

func TestHazard119_ACatchUpFallsBackToWakingTheGroup(t *testing.T) {
	t.Run("its messages are lost", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			o := newSleepyObject(t)
			last := o.missCalls("step")
			var lost atomic.Bool
			o.loses.Store(new(func(m *consensus.Message) bool { return len(m.Entries) > 0 && !lost.Swap(true) }))
			o.start(3)
			o.awaitCaughtUp(last)
			if !lost.Load() {
				t.Error("no message was lost")
			}
		})
	})
	t.Run("the leader is in memory, and the node lacks more than a tail", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			o := newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: 20 * time.Second}, 0)
			last := o.missCalls(moreThanATail()...)
			o.start(3)
			o.awaitCaughtUp(last)
			o.wantLocal(3)
		})
	})
}

func TestTheSweepKeepsTheTailThatANodeHasMissed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newLongLivedObject(t)
		last := o.missCalls("step")
		for minutes := 0; o.counts(2).Tails > 0; minutes++ {
			if minutes == 30 { // three rounds
				t.Fatalf("the sweep never folds the tail on node 2: %+v", o.counts(2))
			}
			time.Sleep(time.Minute)
		}
		time.Sleep(time.Minute)
		o.withoutLoads(func() {
			o.start(3)
			o.awaitCaughtUp(last)
		}, 1, 2)
	})
}
