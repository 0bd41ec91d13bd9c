package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func (c *cluster) restartAll() {
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id)
	}
}

// raiseRules writes to a group until it follows the newest rules.
func (c *cluster) raiseRules(g ident.GroupID) {
	c.eventually("the rules rise", func() bool {
		c.register(g)
		return c.host(c.leader(g)).Versions.RulesOf(g) >= feature.Release3
	})
}

func (c *cluster) setClocksForward(by time.Duration) {
	for _, n := range c.nodes {
		n.wall.Add(int64(by))
	}
}

func (c *cluster) awaitNoTimers(id ident.NodeID, g ident.GroupID) {
	c.t.Helper()
	c.eventually("the timer fires", func() bool {
		p, err := c.host(id).Reports.Pending(g, 1)
		return err == nil && p.Timers == 0
	})
}

// Hazard 210: a group with a timer is unloaded, a restart leaves it on disk, and the timer fires without a call.
func TestHazard210_AnUnloadedGroupKeepsItsTimer(t *testing.T) {
	for _, large := range []bool{false, true} { // then the record says what is due, and not the snapshot
		runInBubble(t, fmt.Sprint("large: ", large), func(t *testing.T) {
			typ := newTower(&world{})
			c := newCluster(t, 3, typ)
			config := drowsy()
			if large {
				config.SnapshotLeast = 1 << 10
			}
			c.add(g1, "tower", config, 1, 2, 3)
			c.raiseRules(g1)
			must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: "late", After: 5 * time.Hour}))
			for i := range 30 {
				must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: fmt.Sprintf("%040d", i), After: 5 * time.Hour}))
			}
			c.awaitUnloaded(g1, 1, 2, 3)
			for id := range c.nodes {
				c.snapshot(id, g1) // so that the next command is no reason for another one
			}
			// A member with a tail was loaded for that. It would take another snapshot if it got a command now.
			c.awaitUnloaded(g1, 1, 2, 3)
			must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: "bell", After: time.Hour}))
			c.eventually("all are unloaded with the timer", func() bool {
				for id := range c.nodes {
					if _, u := c.host(id).find(g1); u == nil || u.Timers != 32 {
						return false
					}
				}
				return true
			})
			c.restartAll()
			for id := range c.nodes {
				if s, err := c.host(id).Directory.Status(t.Context(), g1); err != nil || !s.Info.Unloaded || s.Load.Timers != 32 || large != (s.Core.Snapshot < s.Core.Last) {
					t.Errorf("node %d: %+v, %v", id, s, err)
				}
			}
			c.setClocksForward(time.Hour)
			c.eventually("the first timer fires", func() bool { p, _ := c.host(1).Reports.Pending(g1, 0); return p.Timers == 31 })
			c.awaitUnloaded(g1, 1)
			if p, err := c.host(1).Reports.LoadPending(t.Context(), g1, 1); err != nil || len(p.FirstTimers) != 1 {
				t.Errorf("%+v, %v", p, err)
			}
		})
	}
}

// Hazard 210: so does the time at which a group ends unused.
func TestHazard210_AnUnloadedGroupEndsUnused(t *testing.T) {
	inBubble(t, testAnUnloadedGroupEndsUnused)
}

func testAnUnloadedGroupEndsUnused(t *testing.T) {
	typ, write, _, _ := noteType(time.Hour)
	c := newCluster(t, 3, typ)
	c.addNow(g1, "note", drowsy())
	c.raiseRules(g1)
	must[group.None](t)(write.Call(t.Context(), caller{c}, "g7", "x"))
	c.awaitUnloaded(g1, 1, 2, 3)
	c.restartAll()
	if info, _ := c.host(1).Directory.Info(g1); !info.Unloaded {
		t.Errorf("the start has loaded it: %+v", info)
	}
	c.setClocksForward(76 * time.Minute)
	c.eventually("it ends", func() bool { return c.ended(g1) })
}

// Hazard 211: while a node may go back to release 2, nothing on its disk says that a member with a timer is idle.
func TestHazard211_Release2WouldLoadAMemberWithATimer(t *testing.T) {
	inBubble(t, testRelease2WouldLoadAMemberWithATimer)
}

func testRelease2WouldLoadAMemberWithATimer(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 1, typ)
	c.stop(1)
	c.rules = map[ident.NodeID]uint8{1: feature.Release2}
	c.start(1)
	c.add(g1, "tower", drowsy(), 1)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: "bell", After: time.Hour}))
	c.awaitUnloaded(g1, 1)
	_, u := c.host(1).find(g1)
	r, err := c.host(1).Directory.recordOf(g1, u)
	s, _, _ := c.nodes[1].store.SnapshotInfo(store.Key{Group: g1, Member: u.Common.Member})
	if err != nil || s.Index != u.Index || s.Idle || s.Due != (store.Due{}) || r.Idle >= u.Index {
		t.Errorf("snapshot %+v, record %+v, %v", s, r, err)
	}
	c.setClocksForward(time.Hour)
	c.restartAll()
	c.awaitNoTimers(1, g1)
}

// Hazard 212: when very many timers are due, a node loads a part of their groups at a time.
func TestHazard212_DueGroupsAreLoadedAFewAtATime(t *testing.T) {
	inBubble(t, testDueGroupsAreLoadedAFewAtATime)
}

func testDueGroupsAreLoadedAFewAtATime(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 1, typ)
	s := withFaults(c)[1]
	close(s.goOn)
	const all = residency.MaxUnderWay + 50
	for g := range ident.GroupID(all) {
		c.add(100+g, "tower", drowsy(), 1)
		must[group.None](t)(typ.set.Call(t.Context(), caller{c}, fmt.Sprint("g", uint64(100+g)), ring{Key: "bell", After: time.Hour}))
	}
	h := c.host(1)
	c.eventually("all are unloaded", func() bool { return h.Reports.MemberCounts().Unloaded == all })
	release := s.pauseReads()
	defer release()
	c.setClocksForward(time.Hour)
	c.restartAll() // a clock that leaps alone is not believed at once
	h = c.host(1)
	c.eventually("members are being loaded", func() bool { return h.countLoading() >= residency.MaxUnderWay })
	h.loader.keepAppointments()
	if n := h.countLoading(); n != residency.MaxUnderWay {
		t.Errorf("%d members are loaded at a time", n)
	}
	release()
	for g := range ident.GroupID(all) {
		c.awaitNoTimers(1, 100+g)
	}
}

// Hazard 210: the followers leave a timer to their leader, so one that is unloaded must give up its leadership if its disk is full.
func TestHazard210_ATimerLeavesAnUnloadedLeaderWithAFullDisk(t *testing.T) {
	inBubble(t, testATimerLeavesAnUnloadedLeaderWithAFullDisk)
}

func testATimerLeavesAnUnloadedLeaderWithAFullDisk(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ, group.RawType("hoarder", func() group.Machine { return new(hoarder) }))
	c.add(g1, "hoarder", quick, 1, 2, 3)
	c.add(2, "tower", drowsy(), 1, 2, 3)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g2", ring{Key: "bell", After: time.Hour}))
	c.eventually("all are unloaded with the timer", func() bool {
		for id := range c.nodes {
			if _, u := c.host(id).find(2); u == nil || u.Timers != 1 {
				return false
			}
		}
		return true
	})
	full := c.leader(2)
	c.fillDisks(full)
	c.setClocksForward(time.Hour)
	c.awaitNoTimers(full%3+1, 2)
}

// Hazard 210: a leader that can send and not receive has no quorum, although its followers hear its node.
func TestHazard210_ATimerLeavesAnUnloadedLeaderThatHearsNobody(t *testing.T) {
	inBubble(t, testATimerLeavesAnUnloadedLeaderThatHearsNobody)
}

func testATimerLeavesAnUnloadedLeaderThatHearsNobody(t *testing.T) {
	integration.Only(t)
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	c.add(g1, "tower", drowsy(), 1, 2, 3)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: "bell", After: time.Hour}))
	c.eventually("all are unloaded with the timer", func() bool {
		for id := range c.nodes {
			if _, u := c.host(id).find(g1); u == nil || u.Timers != 1 {
				return false
			}
		}
		return true
	})
	deaf := c.leader(g1)
	c.mu.Lock()
	for other := range c.nodes {
		c.cut[[2]ident.NodeID{other, deaf}] = true
	}
	c.mu.Unlock()
	c.eventually("the leader has no quorum", func() bool { return !c.host(deaf).Directory.MayElect(g1) })
	c.setClocksForward(time.Hour)
	c.awaitNoTimers(deaf%3+1, g1)
}

// Hazard 210: after the clocks went back, a leader counts the time of its group by itself. Its timers would be late by what it has counted if it were unloaded.
func TestHazard210_ALeaderAheadOfTheClocksStaysLoaded(t *testing.T) {
	inBubble(t, testALeaderAheadOfTheClocksStaysLoaded)
}

func testALeaderAheadOfTheClocksStaysLoaded(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	c.add(g1, "tower", neverDue, 1, 2, 3)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7", ring{Key: "bell", After: 5 * time.Hour}))
	m := c.host(c.leader(g1)).member(g1)
	c.eventually("the timer is published", m.applier.HasDue) // that follows the answer
	m.loop.callWait(func() {
		if m.stamp(); !m.mayLeaveUntilDue() {
			t.Error("it must stay although its time is that of the clocks")
		}
		m.stamper.Stamp(&m.host.Clock.agreed, m.core, m.stamp()+int64(time.Hour), m.loop.now(), time.Now)
		if m.mayLeaveUntilDue() { // as if the clocks had been an hour ahead, without an entry
			t.Error("it may be unloaded an hour ahead of the clocks")
		}
	})
}
