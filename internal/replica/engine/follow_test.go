package engine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// sleepyObject is an object on three nodes, which node 1 leads and which is unloaded after each call. It has a timer in an hour.
type sleepyObject struct {
	*cluster
	sum int
}

func newSleepyObject(t *testing.T) *sleepyObject {
	return newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: time.Millisecond}, 0)
}

// newCrampedObject is a sleepyObject that is unloaded because the nodes have no memory for it.
func newCrampedObject(t *testing.T) *sleepyObject {
	return newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: time.Hour}, 4<<10)
}

func newObjectWith(t *testing.T, config group.Config, memory int64) *sleepyObject {
	d := group.DefineObject("tally", func() *int { return new(int) })
	step := group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
	for name, after := range map[string]time.Duration{"soon": 5 * time.Minute, "hour": time.Hour, "later": 2 * time.Hour} {
		group.CommandWithMeta(d, name, func(m group.Meta, n *int, _ group.None) (int, error) {
			*n++
			return *n, step.Schedule(m, "", m.Time.Add(after))
		})
	}
	group.Query(d, "get", func(n *int, _ group.None) (int, error) { return *n, nil })
	o := &sleepyObject{cluster: newCluster(t, 3, d)}
	if o.memory = memory; memory > 0 {
		for id := range ident.NodeID(3) {
			o.stop(id + 1)
			o.start(id + 1)
		}
	}
	config.HeartbeatInterval, config.SleepAfter = 50*time.Millisecond, 50*time.Millisecond
	o.add(g1, "tally", config, 1, 2, 3)
	o.eventually("the rules rise", func() bool {
		o.call("hour")
		o.awaitUnloaded(g1, 1, 2, 3)
		_, u := o.host(2).find(g1)
		return u != nil && u.Common.Follows
	})
	return o
}

func (o *sleepyObject) call(name string) {
	o.t.Helper()
	o.sum++
	if got := int(o.commandAt(1, g1, behavingCommand(name))[0]); got != o.sum {
		o.t.Fatalf("%s returns %d, want %d", name, got, o.sum)
	}
}

func (o *sleepyObject) counts(id ident.NodeID) MemberCounts { return o.host(id).Reports.MemberCounts() }

// growTails calls the object until both followers have taken the call without a load. A check of the checksums may load them.
func (o *sleepyObject) growTails(name string) {
	o.t.Helper()
	o.eventually("both followers have a tail", func() bool {
		loads := o.counts(2).Loads + o.counts(3).Loads
		o.call(name)
		o.awaitUnloaded(g1, 1, 2, 3)
		return o.counts(2).Tails+o.counts(3).Tails == 2 && o.counts(2).Loads+o.counts(3).Loads == loads
	})
}

func (o *sleepyObject) wantLocal(id ident.NodeID) {
	o.t.Helper()
	b, err := o.host(id).Calls.QueryLocal(o.t.Context(), g1, typedef.ReadQuery(behavingCommand("get").Body))
	if err != nil || int(b[0]) != o.sum {
		o.t.Fatalf("node %d has %v, %v, want %d", id, b, err, o.sum)
	}
}

func TestHazard293_UnloadedFollowersTakeCommandsAndQueries(t *testing.T) {
	t.Parallel()
	o := newSleepyObject(t)
	o.growTails("step")
	o.growTails("later")
	loads := o.counts(2).Loads + o.counts(3).Loads
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if b, err := o.host(1).Calls.Query(ctx, g1, behavingCommand("get").Body); err != nil || int(b[0]) != o.sum {
		t.Fatalf("the query returns %v, %v, want %d", b, err, o.sum)
	}
	if more := o.counts(2).Loads + o.counts(3).Loads - loads; more != 0 {
		t.Errorf("a query has loaded %d followers", more)
	}
	o.wantLocal(2)
	o.eventually("a snapshot replaces the tail", func() bool { return o.counts(2).Tails == 0 && !o.hasLog(2, g1) })
	for range 12 {
		o.call("step")
		s, err := o.host(3).Directory.Status(ctx, g1)
		if err == nil && s.Info.Unloaded && s.Core.Last > s.Core.Snapshot+4 {
			t.Fatalf("the tail goes from %d to %d", s.Core.Snapshot, s.Core.Last)
		}
		o.awaitUnloaded(g1, 1, 2, 3)
	}
}

func TestHazard293_TailsSurviveTheLeaderAndARestart(t *testing.T) {
	t.Parallel()
	o := newSleepyObject(t)
	o.growTails("step")
	for id := range ident.NodeID(3) {
		o.stop(id + 1)
	}
	o.start(2)
	o.start(3)
	if c := o.counts(2); c.Unloaded != 1 || c.Tails != 1 {
		t.Errorf("the start has not left the member on disk: %+v", c)
	}
	o.wantLocal(2)
	if got := int(o.commandAt(3, g1, behavingCommand("step"))[0]); got != o.sum+1 {
		t.Errorf("the next leader counts %d, want %d", got, o.sum+1)
	}
}

// Only the followers are left to fire a timer that the last command has moved forward.
func TestHazard294_AnEarlierTimerLoadsTheFollowers(t *testing.T) {
	t.Parallel()
	o := newSleepyObject(t)
	for range 3 { // a check of the checksums may hide it once
		o.call("hour")
		o.awaitUnloaded(g1, 1, 2, 3)
		o.growTails("step")
		o.call("soon")
		o.awaitUnloaded(g1, 1, 2, 3)
		if _, u := o.host(2).find(g1); u == nil || time.Until(time.Unix(0, u.Due)) > 10*time.Minute {
			t.Fatalf("the follower does not know of the timer: %+v", u)
		}
	}
}

func TestHazard293_AFollowerAsksForACommitThatItMissed(t *testing.T) {
	t.Parallel()
	o := newSleepyObject(t)
	o.growTails("step")
	o.loses.Store(new(func(m *consensus.Message) bool { return m.Kind == consensus.MsgHeartbeat && m.Context == 0 }))
	o.call("step")
	leader, _, _ := o.host(1).Calls.Applied(g1)
	o.eventually("the follower knows of the commit", func() bool {
		index, _, _ := o.host(2).Calls.Applied(g1)
		return index >= leader
	})
}

// growLeadersTail calls the object until its leader has left without a snapshot.
func (o *sleepyObject) growLeadersTail() {
	o.t.Helper()
	o.eventually("the leader has a tail", func() bool {
		o.call("step")
		o.awaitUnloaded(g1, 1, 2, 3)
		return o.counts(1).Tails == 1
	})
}

func TestHazard293_ALeaderWithoutMemoryLeavesWithATail(t *testing.T) {
	t.Parallel()
	o := newCrampedObject(t)
	o.growLeadersTail()
	for id := range ident.NodeID(3) {
		o.stop(id + 1)
	}
	o.start(1)
	if c := o.counts(1); c.Unloaded != 1 || c.Tails != 1 {
		t.Errorf("the start has not left the member on disk: %+v", c)
	}
	o.wantLocal(1)
}

// A start knows only the timer in the stored mark, so a leader must not leave an earlier one in its tail.
func TestHazard294_AnEarlierTimerMakesTheLeaderTakeASnapshot(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	o := newCrampedObject(t)
	for range 3 { // a full tail or a check of the checksums may hide it once
		o.call("hour")
		o.awaitUnloaded(g1, 1, 2, 3)
		o.eventually("the snapshot has the late timer", func() bool {
			o.call("step")
			o.awaitUnloaded(g1, 1, 2, 3)
			return o.counts(1).Tails == 0
		})
		o.eventually("the snapshot is durable", func() bool { return !o.hasLog(1, g1) })
		o.call("soon")
		o.awaitUnloaded(g1, 1, 2, 3)
		if o.counts(1).Tails != 0 {
			t.Fatal("the leader has left the earlier timer in its tail")
		}
	}
}

// Followers that have waited for a commit in vain would otherwise wait for another election timeout, which is a minute here.
func TestHazard293_AFollowerCampaignsIfTheLeaderDiedBeforeTheNewsOfACommit(t *testing.T) {
	t.Parallel()
	for name, deaf := range map[string]consensus.MemberID{"both have the entry": 0, "only node 3 has it": 2} {
		t.Run(name, func(t *testing.T) {
			start := time.Now().Add(time.Hour)
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(start)) // see memnet.PrepareBubble
				loseLeaderBeforeCommit(t, deaf)
			})
		})
	}
}

// loseLeaderBeforeCommit cuts the leader off when it has committed an entry. The member deaf has not received that entry.
func loseLeaderBeforeCommit(t *testing.T, deaf consensus.MemberID) {
	o := newObjectWith(t, group.Config{ElectionTimeout: time.Minute, UnloadAfter: time.Millisecond}, 0)
	o.eventually("node 3 waits for a commit", func() bool {
		o.loses.Store(nil)
		o.growTails("step")
		o.loses.Store(new(func(m *consensus.Message) bool {
			return m.From == 1 && m.To == deaf || m.Kind == consensus.MsgHeartbeat && m.Context == 0
		}))
		o.call("step")
		synctest.Wait()
		_, u := o.host(3).find(g1)
		return u != nil && u.Open > 0
	})
	o.cutOff(1, true)
	o.eventually("node 2 has noticed it", func() bool { return o.host(2).Health.gone(1) })
	if deaf != 0 {
		o.host(2).loader.load(g1, true, 0, func(error) {}) // as for a call
	}
	time.Sleep(10 * time.Second)
	if info, _ := o.host(2).Directory.Info(g1); info.Leader <= 1 {
		t.Errorf("the followers have elected no leader: %+v", info)
	}
}

func TestTailsAreFoldedWhenTheyNeedTooMuchMemory(t *testing.T) {
	t.Parallel()
	o := newSleepyObject(t)
	o.growTails("step")
	o.stop(2)
	o.stop(1) // it needs no leader
	o.stop(3)
	o.memory = 1
	o.start(2)
	o.eventually("a snapshot replaces the tail", func() bool { return o.counts(2).Tails == 0 && !o.hasLog(2, g1) })
	o.wantLocal(2)
}

func TestHazard293_AStartNoticesATailThatDoesNotContinueTheSnapshot(t *testing.T) {
	t.Parallel()
	o := newSleepyObject(t)
	info, _ := o.host(2).Directory.Info(g1)
	key := store.Key{Group: g1, Member: info.Member}
	o.stop(2)
	s, _, err := o.nodes[2].store.SnapshotInfo(key)
	if err != nil {
		t.Fatal(err)
	}
	log := must[*wal.Log](t)(wal.Open("wal", wal.Options{FS: o.nodes[2].fs, SegmentBytes: 1 << 20, Checkpoints: o.nodes[2].store}))
	b := log.NewBatch()
	b.Reset(durable.LogKey(key), s.Index+2, s.Term, wal.State{Term: s.Term, Commit: s.Index + 2, Idle: true})
	if err := errors.Join(log.Submit(b, true, nil), log.Close()); err != nil {
		t.Fatal(err)
	}
	o.start(2)
	o.eventually("the member fails", func() bool {
		info, _ := o.host(2).Directory.Info(g1)
		return info.Failed != nil
	})
}
