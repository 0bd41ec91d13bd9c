package engine

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// sleepyObject is an object on three nodes, which node 1 leads and which is unloaded after each call. It has a timer in an hour.
type sleepyObject struct {
	*cluster
	sum       int
	mailWorks chan struct{} // the effect of the command "send" hangs until this is closed
	attempts  atomic.Int64  // of that effect
}

func newSleepyObject(t *testing.T) *sleepyObject {
	return newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: time.Millisecond}, 0)
}

// newCrampedObject is a sleepyObject that is unloaded because the nodes have no memory for it.
func newCrampedObject(t *testing.T) *sleepyObject {
	return newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: time.Hour}, 4<<10)
}

// newLongLivedObject is a sleepyObject for a test that lets minutes pass. Its nodes tick at the default rate, since
// faster ticks would take most of the test's CPU time.
func newLongLivedObject(t *testing.T) *sleepyObject {
	config := group.Config{ElectionTimeout: time.Second, UnloadAfter: time.Millisecond}
	return newObjectWithTick(t, config, 0, defaultTick)
}

func newObjectWith(t *testing.T, config group.Config, memory int64) *sleepyObject {
	return newObjectWithTick(t, config, memory, 0)
}

func newObjectWithTick(t *testing.T, config group.Config, memory int64, tick time.Duration) *sleepyObject {
	o := &sleepyObject{mailWorks: make(chan struct{})}
	d := group.DefineObject("tally", func() *int { return new(int) })
	step := group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
	for name, after := range map[string]time.Duration{"soon": 5 * time.Minute, "hour": time.Hour, "later": 2 * time.Hour} {
		group.CommandWithMeta(d, name, func(m group.Meta, n *int, _ group.None) (int, error) {
			*n++
			return *n, step.Schedule(m, "", m.Time.Add(after))
		})
	}
	mail := group.Effect(d, "mail", func(ctx context.Context, _ group.Caller, _ string, _ group.None) error {
		o.attempts.Add(1)
		select {
		case <-o.mailWorks:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	group.CommandWithMeta(d, "send", func(m group.Meta, n *int, _ group.None) (int, error) {
		*n++
		return *n, mail.Do(m, "", group.None{})
	})
	group.Query(d, "get", func(n *int, _ group.None) (int, error) { return *n, nil })
	group.Query0WithMeta(d, "getWithMeta", func(_ group.Meta, n *int) (int, error) { return *n, nil })
	o.cluster = newCluster(t, 3, d)
	o.memory, o.tick = memory, tick
	if memory > 0 || tick > 0 {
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
		return u != nil && u.Common.Follows && u.Work == residency.NoWork && o.counts(2).Tails == 1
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

// growTails calls the object until both followers have taken the call without a load.
func (o *sleepyObject) growTails(name string) {
	o.t.Helper()
	o.eventually("both followers have a tail", func() bool {
		loads := o.counts(2).Loads + o.counts(3).Loads
		o.call(name)
		o.awaitUnloaded(g1, 1, 2, 3)
		return o.counts(2).Tails+o.counts(3).Tails == 2 && o.counts(2).Loads+o.counts(3).Loads == loads
	})
	o.awaitWork(residency.NoWork, 2, 3)
}

// awaitWork waits until some nodes have records that end where the leader's log does, and know what follows from it.
func (o *sleepyObject) awaitWork(want residency.Work, nodes ...ident.NodeID) {
	o.t.Helper()
	for _, id := range nodes {
		o.eventually("the record has the outlook", func() bool {
			_, u := o.host(id).find(g1)
			if u == nil || u.Work != want || u.Common.LeaderNode == 0 {
				return false
			}
			return u.Index == o.host(u.Common.LeaderNode).Directory.LogEnd(o.t.Context(), g1).Last
		})
	}
}

// withoutLoads fails if some nodes load a member during f.
func (o *sleepyObject) withoutLoads(f func(), nodes ...ident.NodeID) {
	o.t.Helper()
	loads := func() (sum int64) {
		for _, id := range nodes {
			sum += o.counts(id).Loads
		}
		return sum
	}
	before := loads()
	f()
	if more := loads() - before; more != 0 {
		o.t.Fatalf("nodes %v have loaded %d members", nodes, more)
	}
}

func (o *sleepyObject) wantLocal(id ident.NodeID) {
	o.t.Helper()
	b, err := o.host(id).Calls.QueryLocal(o.t.Context(), g1, typedef.ReadQuery(behavingCommand("get").Body))
	if err != nil || int(b[0]) != o.sum {
		o.t.Fatalf("node %d has %v, %v, want %d", id, b, err, o.sum)
	}
}

func TestHazard293_UnloadedFollowersTakeCommandsAndQueries(t *testing.T) {
	inBubble(t, takeCommandsAndQueries)
}

func takeCommandsAndQueries(t *testing.T) {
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
	for range residency.MaxTail + 2 {
		o.call("step")
		s, err := o.host(3).Directory.Status(ctx, g1)
		if err == nil && s.Info.Unloaded && s.Core.Last > s.Core.Snapshot+residency.MaxTail {
			t.Fatalf("the tail goes from %d to %d", s.Core.Snapshot, s.Core.Last)
		}
		o.awaitUnloaded(g1, 1, 2, 3)
	}
}

func TestHazard293_TailsSurviveTheLeaderAndARestart(t *testing.T) {
	inBubble(t, testTailsSurviveTheLeaderAndARestart)
}

func testTailsSurviveTheLeaderAndARestart(t *testing.T) {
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

// Only the followers may be left to fire a timer that the last command has moved forward, also after they restart.
func TestHazard294_RecordsLearnOfAnEarlierTimer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newLongLivedObject(t)
		o.growTails("hour")
		o.growTails("soon")
		o.wantDueSoon(2)
		o.stop(2)
		o.start(2)
		o.wantDueSoon(2)
		o.stop(1)
		time.Sleep(6 * time.Minute)
		o.sum++
		o.wantLocal(3)
	})
}

func (o *sleepyObject) wantDueSoon(id ident.NodeID) {
	o.t.Helper()
	if _, u := o.host(id).find(g1); u == nil || u.Due == 0 || time.Until(time.Unix(0, u.Due)) > 10*time.Minute {
		o.t.Fatalf("node %d has no record that knows of the timer: %+v", id, u)
	}
}

// A pending effect keeps only the leader in memory. If that is lost, nobody has to call the object.
func TestHazard294_RecordsTakeOverAPendingEffect(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, restart := range []bool{false, true} {
			o := newSleepyObject(t)
			o.growTails("step")
			o.withoutLoads(func() {
				o.call("send")
				o.awaitWork(residency.HasEffects, 2, 3)
				time.Sleep(20 * time.Second)
			}, 2, 3)
			if restart {
				o.stop(2)
				o.stop(3)
			}
			o.stop(1)
			attempts := o.attempts.Load()
			if restart {
				o.start(2)
				o.start(3)
			}
			time.Sleep(4 * time.Second)
			if o.attempts.Load() == attempts {
				t.Errorf("restart %t: no other leader has run the effect", restart)
			}
			close(o.mailWorks)
			o.awaitUnloaded(g1, 2, 3)
		}
	})
}

func TestHazard293_ARecordVotesAndFollowsTheNewLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, restart := range []bool{false, true} {
			o := newSleepyObject(t)
			o.growTails("step")
			o.stop(1)
			if restart {
				o.stop(3)
				o.start(3)
			}
			time.Sleep(3 * time.Second)
			o.withoutLoads(func() {
				o.sum++
				o.commandAt(2, g1, behavingCommand("step"))
				o.awaitWork(residency.NoWork, 3)
			}, 3)
			info, _ := o.host(3).Directory.Info(g1)
			logged, _ := o.nodes[3].log.Load(wal.Member{Group: uint64(g1), ID: uint64(info.Member)})
			if info.Leader != 2 || logged.State.Vote != 2 || logged.State.Term != info.Term {
				t.Errorf("the record shows %+v, and its log has %+v", info, logged.State)
			}
			if behind := o.host(3).Health.behind.Of(g1); !restart && len(behind) != 1 {
				t.Errorf("the record has noted %v as behind, want node 1", behind)
			}
			o.wantLocal(3)
		}
	})
}

func TestARecordGivesItsStateWithoutALoad(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		o.growTails("later")
		read := func(id ident.NodeID) string {
			_, state, err := o.host(id).Snapshots.OpenState(t.Context(), g1)
			if err != nil {
				t.Fatal(err)
			}
			defer state.Close()
			return string(must[[]byte](t)(io.ReadAll(state)))
		}
		o.withoutLoads(func() {
			if read(2) != read(1) {
				t.Error("the folded state differs from the leader's snapshot")
			}
		}, 2)
	})
}

func TestHazard293_AFollowerAsksForACommitThatItMissed(t *testing.T) {
	inBubble(t, testAFollowerAsksForACommitThatItMissed)
}

func testAFollowerAsksForACommitThatItMissed(t *testing.T) {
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
	inBubble(t, testALeaderWithoutMemoryLeavesWithATail)
}

func testALeaderWithoutMemoryLeavesWithATail(t *testing.T) {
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

func TestHazard294_ALeaderLogsAnEarlierTimerWithItsTail(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newCrampedObject(t)
		o.eventually("the leader has a tail", func() bool {
			o.call("hour")
			o.awaitUnloaded(g1, 1, 2, 3)
			o.call("soon")
			o.awaitUnloaded(g1, 1, 2, 3)
			return o.counts(1).Tails == 1
		})
		o.stop(1)
		o.start(1)
		o.wantDueSoon(1)
	})
}

// Nothing marks a member at a crash, so it must have done that before.
func TestAStartLeavesAnObjectOnDiskThatSleptInMemory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: 20 * time.Second}, 0)
		o.call("step")
		time.Sleep(5 * time.Second)
		info, _ := o.host(1).Directory.Info(g1)
		logged, _ := o.nodes[1].log.Load(wal.Member{Group: uint64(g1), ID: uint64(info.Member)})
		if info.Unloaded || durable.MarkInLog(&logged).Index == 0 {
			t.Fatalf("the leader is %+v, and its log has %+v", info, logged)
		}
		o.stop(1)
		o.start(1)
		if c := o.counts(1); c.Unloaded != 1 {
			t.Errorf("the start has loaded the member: %+v", c)
		}
		o.wantLocal(1)
	})
}

// Followers that have waited for a commit in vain would otherwise wait for another election timeout, which is a minute here.
func TestHazard293_AFollowerCampaignsIfTheLeaderDiedBeforeTheNewsOfACommit(t *testing.T) {
	t.Parallel()
	for name, deaf := range map[string]consensus.MemberID{"both have the entry": 0, "only node 3 has it": 2} {
		runInBubble(t, name, func(t *testing.T) { loseLeaderBeforeCommit(t, deaf) })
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
	// A follower that is loaded while it still trusts its leader waits for the election timeout, as after a restart.
	o.eventually("both have noticed it", func() bool { return o.host(2).Health.gone(1) && o.host(3).Health.gone(1) })
	if deaf != 0 {
		o.host(2).loader.load(g1, true, 0, func(error) {}) // as for a call
	}
	time.Sleep(10 * time.Second)
	if info, _ := o.host(2).Directory.Info(g1); info.Leader <= 1 {
		t.Errorf("the followers have elected no leader: %+v", info)
	}
}

func TestHazard293_AStartNoticesATailThatDoesNotContinueTheSnapshot(t *testing.T) {
	inBubble(t, testAStartNoticesATailThatDoesNotContinueTheSnapshot)
}

func testAStartNoticesATailThatDoesNotContinueTheSnapshot(t *testing.T) {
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
	state := wal.State{Term: s.Term, Commit: s.Index + 2, Mark: wal.Mark{Set: true}}
	b.Reset(durable.LogKey(key), s.Index+2, s.Term, state)
	if err := errors.Join(log.Submit(b, true, nil), log.Close()); err != nil {
		t.Fatal(err)
	}
	o.start(2)
	o.eventually("the member fails", func() bool {
		info, _ := o.host(2).Directory.Info(g1)
		return info.Failed != nil
	})
}
