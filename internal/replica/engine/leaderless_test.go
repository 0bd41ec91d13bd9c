package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// awaitSleep returns when the members of a group sleep on all nodes.
func (c *cluster) awaitSleep(g ident.GroupID) {
	c.t.Helper()
	c.eventually("all members sleep", func() bool {
		for id := range c.nodes {
			if info, _ := c.host(id).Directory.Info(g); !info.Asleep {
				return false
			}
		}
		return true
	})
}

// loseSleepingLeader stops the node that leads a group, when all members sleep in memory. It returns the other nodes, when they know.
func (c *cluster) loseSleepingLeader(g ident.GroupID) (a, b ident.NodeID) {
	c.t.Helper()
	c.awaitSleep(g)
	dead := c.leader(g)
	c.stop(dead)
	a, b = dead%3+1, (dead+1)%3+1
	for _, id := range []ident.NodeID{a, b} {
		c.eventually("the others know that the leader is gone", func() bool {
			info, _ := c.host(id).Directory.Info(g)
			return info.Leader != dead
		})
	}
	return a, b
}

// inMemory groups sleep, and stay in memory.
func inMemory() group.Config {
	config := drowsy()
	config.UnloadAfter = -1
	return config
}

// Hazard 89: a node may have led very many sleeping groups. When it is lost, they sleep on, and the next call of each elects a leader.
func TestHazard89_ALostNodeWakesNoSleepingGroup(t *testing.T) {
	inBubble(t, testALostNodeWakesNoSleepingGroup)
}

func testALostNodeWakesNoSleepingGroup(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", inMemory(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	a, b := c.loseSleepingLeader(g1)
	terms := make(map[ident.NodeID]uint64)
	for _, id := range []ident.NodeID{a, b} {
		info, _ := c.host(id).Directory.Info(g1)
		if !info.Asleep || info.Leader != 0 {
			t.Errorf("node %d: %+v", id, info)
		}
		terms[id] = info.Term
	}
	c.commandAt(a, g1, Proposal{Body: number(1)})
	if info, _ := c.host(a).Directory.Info(g1); info.Term <= terms[a] {
		t.Errorf("it answers in term %d, after term %d", info.Term, terms[a])
	}
}

// Hazard 89: a node that heard nobody for a while, but was heard, forgets that it leads its sleeping groups. It leads them again with the next
// call, although the others still know it as their leader.
func TestHazard89_ALeaderThatForgotThatItLeadsIsElected(t *testing.T) {
	inBubble(t, testALeaderThatForgotThatItLeadsIsElected)
}

func testALeaderThatForgotThatItLeadsIsElected(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := inMemory()
	config.ElectionTimeout = time.Minute // the others must not wait for it
	c.add(g1, "sum", config, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	leader := c.leader(g1)
	deaf := func(is bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for id := range c.nodes {
			c.cut[[2]ident.NodeID{id, leader}] = is && id != leader
		}
	}
	c.awaitSleep(g1)
	deaf(true)
	c.eventually("the leader forgets that it leads", func() bool {
		info, _ := c.host(leader).Directory.Info(g1)
		return info.Leader == 0
	})
	deaf(false)
	c.eventually("it answers a call", func() bool {
		_, err := c.try(leader, g1, Proposal{Body: number(1)})
		return err == nil
	})
}

// A firewall or a wrong MTU can leave a node able to send but not to receive. No call reaches it then.
func TestHazard499_ALeaderThatHearsNobodyIsReplacedByACall(t *testing.T) {
	inBubble(t, testALeaderThatHearsNobodyIsReplacedByACall)
}

func testALeaderThatHearsNobodyIsReplacedByACall(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", inMemory(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	leader := c.leader(g1)
	c.awaitSleep(g1)
	c.mu.Lock()
	for id := range c.nodes {
		c.cut[[2]ident.NodeID{id, leader}] = id != leader
	}
	c.mu.Unlock()
	c.eventually("another node answers a call", func() bool {
		for id := range c.nodes {
			if id == leader {
				continue
			}
			if _, err := c.try(id, g1, Proposal{Body: number(1)}); err == nil {
				return true
			}
		}
		return false
	})
}

// Hazard 89: members without a leader are unloaded like others.
func TestHazard89_AMemberWithoutALeaderIsUnloaded(t *testing.T) {
	inBubble(t, testAMemberWithoutALeaderIsUnloaded)
}

func testAMemberWithoutALeaderIsUnloaded(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := drowsy()
	config.UnloadAfter = 3 * time.Second // longer than the loss needs to be noticed
	c.add(g1, "sum", config, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	a, b := c.loseSleepingLeader(g1)
	c.awaitUnloaded(g1, a, b)
	c.callAsRouter(a, g1)
}

// Hazard 58: a timer fires although the leader's node was lost while the group slept, and nobody calls the group.
func TestHazard58_ATimerElectsALeader(t *testing.T) { inBubble(t, testATimerElectsALeader) }

func testATimerElectsALeader(t *testing.T) {
	w := &world{}
	typ := newTower(w)
	c := newCluster(t, 3, typ)
	c.add(g1, "tower", inMemory(), 1, 2, 3)
	at := time.Now().Add(4 * time.Second)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: "bell", At: at}))
	a, _ := c.loseSleepingLeader(g1)
	if info, _ := c.host(a).Directory.Info(g1); !info.Asleep && time.Until(at) > 2*quick.ElectionTimeout { // see member.nap
		t.Errorf("it is awake long before the timer: %+v", info)
	}
	c.eventually("the timer fires", func() bool {
		p, err := c.host(a).Reports.Pending(g1, 1)
		return err == nil && p.Timers == 0
	})
}

// Hazard 71: a leader fails while its group sleeps, and the messages that tell the others are lost. They hear of it without a call.
func TestHazard71_TheOthersHearOfAFailedLeaderLater(t *testing.T) {
	inBubble(t, testTheOthersHearOfAFailedLeaderLater)
}

func testTheOthersHearOfAFailedLeaderLater(t *testing.T) {
	c := newCluster(t, 3, sumType)
	stores := withFaults(c)
	for _, s := range stores {
		close(s.goOn)
	}
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	before := c.unloadedLeader(g1)
	failure := store.ErrCorrupt
	stores[before].unreadable.Store(&failure)
	c.cutOff(before, true)
	if _, err := c.try(before, g1, Proposal{Body: number(1)}); err == nil {
		t.Error("a member that cannot be loaded answers")
	}
	c.cutOff(before, false)
	if leader := c.leader(g1); leader == before {
		t.Errorf("node %d leads, and has failed", leader)
	}
	h := c.host(before)
	c.eventually("the failed member stops waking the others", func() bool {
		waits := true
		m := h.member(g1)
		m.loop.callWait(func() { waits = m.succession().isAwaited() })
		return !waits
	})
	n := 0
	if h.Health.peers.Each(func(ident.NodeID, liveness.Peer) { n++ }); n > 0 {
		t.Errorf("a node with one member, which has failed, sends heartbeats to %d others", n)
	}
}

// Hazard 89: the disk of a node fails that led very many sleeping groups. The node falls silent, and wakes none of them.
func TestHazard89_AFailedDiskWakesNoSleepingGroup(t *testing.T) {
	inBubble(t, testAFailedDiskWakesNoSleepingGroup)
}

func testAFailedDiskWakesNoSleepingGroup(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", inMemory(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	dead := c.leader(g1)
	c.awaitSleep(g1)
	c.host(dead).diskFailed(errors.New("the disk has failed"))
	for id := range c.nodes {
		if id == dead {
			continue
		}
		c.eventually("the others know that the leader is gone", func() bool {
			info, _ := c.host(id).Directory.Info(g1)
			return info.Leader != dead
		})
		if info, _ := c.host(id).Directory.Info(g1); !info.Asleep || info.Leader != 0 {
			t.Errorf("node %d: %+v", id, info)
		}
	}
}

// Hazard 89: very many groups lose their leader that need one at once. They elect a few at a time.
func TestHazard89_GroupsThatNeedALeaderWakeAFewAtATime(t *testing.T) {
	inBubble(t, testGroupsThatNeedALeaderWakeAFewAtATime)
}

func testGroupsThatNeedALeaderWakeAFewAtATime(t *testing.T) {
	c := newCluster(t, 1, group.WithHooks(sumType, group.Hooks{}))
	h := c.host(1)
	groups := ident.GroupID(2 * wakesPerTick * len(h.loops))
	for g := range groups {
		c.add(g1+g, "sum", inMemory(), 1)
	}
	c.eventually("all members sleep", func() bool { return h.Reports.MemberCounts().Asleep == int(groups) })
	woken := func(l *eventLoop) (n int) {
		for _, m := range l.inOrder() {
			if !m.core.Asleep() {
				n++
			}
		}
		return n
	}
	l := h.loops[0]
	l.callWait(func() {
		for _, m := range l.inOrder() {
			m.loseLeader()
			l.updatePace(m)
		}
		if n := woken(l); n > 0 {
			t.Errorf("%d of %d groups wake at once", n, scheduleOf(l).Len())
		}
		l.visitDue()
		if n := woken(l); n != wakesPerTick {
			t.Errorf("%d groups wake at a time, want %d", n, wakesPerTick)
		}
	})
	c.eventually("all groups have woken and sleep again", func() bool {
		waiting := 0
		l.callWait(func() {
			for _, m := range l.inOrder() {
				if m.pace() != liveness.Asleep {
					waiting++
				}
			}
		})
		return waiting == 0
	})
}

// Hazard 109: a sleeping group in memory without a quorum is not asked to elect a leader.
func TestHazard109_AGroupWithoutAQuorumMayNotElect(t *testing.T) {
	inBubble(t, testAGroupWithoutAQuorumMayNotElect)
}

func testAGroupWithoutAQuorumMayNotElect(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", inMemory(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	a, b := c.loseSleepingLeader(g1)
	c.eventually("two of three members may elect a leader", func() bool { return c.host(a).Directory.MayElect(g1) }) // a delay can make them miss each other
	c.stop(b)
	c.eventually("the last member may not elect a leader", func() bool { return !c.host(a).Directory.MayElect(g1) })
}

// Hazard 125: the leader's node is lost while another member is being loaded. That member must not name the lost leader: it sleeps, so nothing
// would correct it, and each call to it would go to the lost node.
func TestHazard125_ALeaderIsLostWhileAMemberIsLoaded(t *testing.T) {
	inBubble(t, testALeaderIsLostWhileAMemberIsLoaded)
}

func testALeaderIsLostWhileAMemberIsLoaded(t *testing.T) {
	c := newCluster(t, 3, sumType)
	stores := withFaults(c)
	for _, s := range stores {
		close(s.goOn)
	}
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	dead := c.unloadedLeader(g1)
	asked := dead%3 + 1
	h, s := c.host(asked), stores[asked]
	before := s.asked.Load()
	resume := s.pauseReads()
	loaded := make(chan Info, 1)
	h.loader.load(g1, false, 0, func(error) {
		info, _ := h.Directory.Info(g1)
		loaded <- info
	})
	c.eventually("the member is being loaded", func() bool { return s.asked.Load() > before })
	c.stop(dead)
	c.eventually("its node knows that the leader is gone", func() bool {
		info, _ := h.Directory.Info(g1)
		return info.Leader == 0
	})
	resume()
	if info := <-loaded; info.Leader != 0 {
		t.Errorf("the loaded member names node %d as the leader, which is lost: %+v", info.Leader, info)
	}
	c.callAsRouter(asked, g1)
}
