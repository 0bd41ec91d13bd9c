package engine

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
)

// A lease ends before any member that answered the heartbeat may vote for another. Members count this time in ticks.
// The first tick may come right after the heartbeat, together with one or two late ones.
func TestLeaseEndsBeforeMembersMayVote(t *testing.T) {
	const tick = 50 * time.Millisecond
	const leader, follower = 1, 2
	config := group.Config{LeaseDrift: time.Millisecond, SleepAfter: -1}
	var start consensus.Start
	spec := Spec{InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 2}, {Member: 3, Node: 3}}}
	start.Snapshot, start.LastIndex = spec.InitialMeta(), 1
	start.State, start.Leader = consensus.HardState{Term: 1, Commit: 1}, leader
	cores := map[consensus.MemberID]*consensus.Core{}
	for id := consensus.MemberID(1); id <= 3; id++ {
		h := &Host{shared: shared{tick: tick}}
		cc := h.coreConfig(spec.InitialVoters[id-1].Member, config)
		cc.Rand = func(int) int { return 0 }
		core, err := consensus.New(cc, nil, start)
		if err != nil {
			t.Fatal(err)
		}
		cores[id] = core
	}
	// talk delivers all messages between the given members. The others are cut off.
	talk := func(ids ...consensus.MemberID) {
		for said := true; said; {
			said = false
			for _, id := range ids {
				for cores[id].HasOutput() {
					var out consensus.Output
					cores[id].Output(&out)
					for _, msg := range out.Messages {
						if slices.Contains(ids, msg.To) {
							cores[msg.To].Step(msg)
						}
					}
					if n := len(out.Committed); n > 0 {
						cores[id].Applied(out.Committed[n-1].Index)
					}
					cores[id].Persisted(out.Write.Ticket)
					said = true
				}
			}
		}
	}
	talk(leader, follower, 3)
	if cores[leader].Role() != consensus.Leader {
		t.Fatal("nobody leads")
	}
	now := time.Hour
	for range 4 {
		cores[leader].Tick(int64(now))
	}
	talk(leader, follower)
	heard := now
	until := time.Duration(cores[leader].LeaseUntil())
	if until == 0 {
		t.Fatal("no lease")
	}
	// Two late ticks come at once. The third one is on time.
	now -= 2 * tick
	for cores[3].Role() != consensus.Leader {
		now += tick
		cores[follower].Tick(int64(now))
		for range 40 {
			cores[3].Tick(int64(now))
		}
		talk(follower, 3)
		if now > heard+10*time.Second {
			t.Fatal("nobody was elected")
		}
	}
	if until >= now {
		t.Errorf("another is elected %v after the heartbeat, and the lease holds for %v", now-heard, until-heard)
	}
}

// Without LeaseDrift there is no lease, so nothing depends on clocks.
func TestNoLeaseUnlessAskedFor(t *testing.T) {
	h := &Host{shared: shared{tick: 50 * time.Millisecond}}
	if lease := h.coreConfig(1, group.Config{}).LeaseNanos; lease != 0 {
		t.Errorf("a lease of %d ns", lease)
	}
}

func TestLeaseMarginIsThatOfTheDefaultTick(t *testing.T) {
	h := newByHand(t).Host
	config := group.Config{ElectionTimeout: time.Second, LeaseDrift: time.Second - LeaseMargin - time.Millisecond}
	if lease := time.Duration(h.coreConfig(1, config).LeaseNanos); lease != time.Millisecond {
		t.Errorf("a lease of %v, want 1ms", lease)
	}
}

// quietLease lets a group with a lease be quiet.
var quietLease = group.Config{SleepAfter: time.Hour, ElectionTimeout: time.Second, LeaseDrift: time.Millisecond}

// leaseGrant asks until a grant comes under a lease.
func (c *cluster) leaseGrant() (grant ReadGrant) {
	c.t.Helper()
	c.eventually("a query is granted under a lease", func() bool {
		grant, _ = c.host(c.leader(g1)).Calls.awaitGrant(c.t.Context(), g1, reads.Query)
		return grant.LeaseUntil != 0
	})
	return grant
}

// withStandingGrant makes a grant stand for longer than the test, and then calls f on the event loop of the leader, which it returns.
func (c *cluster) withStandingGrant(f func(*member)) (m *member) {
	c.t.Helper()
	c.eventually("a grant stands", func() (stands bool) {
		m = grantor(c.leaseGrant())
		m.loop.callWait(func() {
			s := m.reads.Standing(reads.Query)
			if stands = s != nil; stands {
				s.Lapses, s.Told = 1<<62, true
				f(m)
			}
		})
		return stands
	})
	return m
}

func TestHazard296_QueriesRenewTheLeaseOfAQuietGroup(t *testing.T) {
	inBubble(t, testQueriesRenewTheLeaseOfAQuietGroup)
}

func testQueriesRenewTheLeaseOfAQuietGroup(t *testing.T) {
	c, _ := quietGroup(t, quietLease)
	c.eventually("a lease is renewed before it ends", func() bool {
		first := c.leaseGrant()
		h := grantor(first).host
		for {
			next, err := h.Calls.awaitGrant(t.Context(), g1, reads.Query)
			if err != nil || next.LeaseUntil != first.LeaseUntil {
				return next.LeaseUntil != 0 && h.exec.Monotonic() < first.LeaseUntil
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// A follower of release 4 would take a quiet leader for dead.
func TestHazard297_LeasesNeedHeartbeatsUnderOlderRules(t *testing.T) {
	inBubble(t, testLeasesNeedHeartbeatsUnderOlderRules)
}

func testLeasesNeedHeartbeatsUnderOlderRules(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.stop(1)
	c.rules = map[ident.NodeID]uint8{1: feature.Release4}
	c.start(1)
	for i, config := range []group.Config{quietLease, neverDue} {
		c.add(ident.GroupID(i+1), "sum", config, 1)
		c.command(ident.GroupID(i+1), Proposal{Body: number(1)})
	}
	c.eventually("the group without a lease is quiet", func() bool { return c.paceOf(1, 2) == liveness.Quiet })
	for range 10 {
		if p := c.paceOf(1, 1); p != liveness.Ticking {
			t.Fatalf("the group with a lease has pace %d", p)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestHazard298_AStandingGrantEndsWithTheNextCommitOrATransfer(t *testing.T) {
	inBubble(t, testAStandingGrantEndsWithTheNextCommitOrATransfer)
}

func testAStandingGrantEndsWithTheNextCommitOrATransfer(t *testing.T) {
	c, _ := quietGroup(t, quietLease)
	stand := func() *member {
		return c.withStandingGrant(func(m *member) {
			var atOnce atomic.Bool
			m.host.Calls.Grant(g1, func(_ ReadGrant, err error) { atOnce.Store(err == nil) })
			if !atOnce.Load() {
				t.Error("a query waits for the event loop although a grant stands")
			}
		})
	}
	m := stand()
	c.command(g1, Proposal{Body: number(1)})
	if _, ok := m.grantAtOnce(reads.Query); ok {
		t.Error("the grant stands after a commit")
	}

	m = stand()
	lost := func(msg *consensus.Message) bool { return msg.Kind == consensus.MsgTimeoutNow }
	c.loses.Store(&lost)
	c.eventually("all members have the log", func() (all bool) {
		m.loop.callWait(func() { all = m.core.MinMatch() == m.core.LastIndex() })
		return all
	})
	m.loop.callWait(func() {
		m.core.TransferLeader(m.core.ID()%3 + 1)
		m.loop.touch(m)
		m.loop.flush()
		if _, ok := m.grantAtOnce(reads.Query); ok && m.core.LeaseUntil() == 0 {
			t.Error("the grant stands after the leader has asked another member to take over")
		}
	})
}

// A follower that answers a query must learn the commit index. It need not hear the same index again for each query.
func TestHazard292_ALeaseTellsFollowersOfEachCommitOnce(t *testing.T) {
	inBubble(t, testALeaseTellsFollowersOfEachCommitOnce)
}

func testALeaseTellsFollowersOfEachCommitOnce(t *testing.T) {
	c, _ := quietGroup(t, quietLease)
	var sent atomic.Int64
	c.loses.Store(new(func(m *consensus.Message) bool {
		if m.Kind == consensus.MsgHeartbeat && m.Context != 0 {
			sent.Add(1)
		}
		return false
	}))
	// heartbeats returns how many the leader sends for the query of a follower.
	heartbeats := func(m *member) int64 {
		before := sent.Load()
		if _, err := m.host.Calls.awaitGrant(t.Context(), g1, reads.ForPeer); err != nil {
			t.Fatal(err)
		}
		m.loop.callWait(func() {})
		return sent.Load() - before
	}
	c.leaseGrant()
	for range 3 {
		c.command(g1, Proposal{Body: number(1)})
		m := grantor(c.leaseGrant())
		if n := heartbeats(m); n < 2 {
			t.Errorf("the first query after a commit sends %d heartbeats, want one for each follower", n)
		}
		c.eventually("a further query sends no heartbeat", func() bool { return heartbeats(m) == 0 })
	}
}

// Only the event loop may begin a watch, so a watch must not use the standing grant.
func TestHazard298_WatchesBeginOnTheEventLoopUnderALease(t *testing.T) {
	inBubble(t, testWatchesBeginOnTheEventLoopUnderALease)
}

func testWatchesBeginOnTheEventLoopUnderALease(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", group.Config{LeaseDrift: time.Millisecond}, 1)
	c.command(g1, Proposal{Body: number(5)})
	var answer <-chan polled
	c.withStandingGrant(func(m *member) {
		if answer = c.poll(watch.Known{}); m.applier.Queries.Watched() != nil {
			t.Error("the watch has begun while the event loop was busy")
		}
	})
	if n := (<-answer).value(t); n != 5 {
		t.Errorf("the watch begins with %d, want 5", n)
	}
}
