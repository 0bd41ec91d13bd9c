package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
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
		o.withoutLoads(func() {
			o.start(3)
			o.eventually("node 3 acknowledges the state", func() bool { return o.counts(1).CaughtUp == 1 })
		}, 1)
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
		last := o.missATail()
		o.start(3)
		o.awaitCaughtUp(last)
		if o.counts(3).Loads == 0 {
			t.Error("node 3 has adopted the settings without a load")
		}
		o.wantLocal(3)
	})
}
