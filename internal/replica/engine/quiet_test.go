package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// neverDue keeps sleep, and with it the followers' own doubts, out of a test for longestTrust.
var neverDue = group.Config{SleepAfter: time.Hour, ElectionTimeout: time.Second}

func (c *cluster) paceOf(node ident.NodeID, g ident.GroupID) (p liveness.Pace) {
	if m := c.host(node).member(g); m != nil {
		m.loop.callWait(func() { p = m.pace() })
	}
	return p
}

// quietGroup returns a cluster whose group has applied a command, and whose members need no ticks.
func quietGroup(t *testing.T, config group.Config) (c *cluster, leader ident.NodeID) {
	c = newCluster(t, 3, sumType)
	c.add(g1, "sum", config, 1, 2, 3)
	c.eventually("the group follows the newest rules", func() bool {
		c.command(g1, Proposal{Body: number(0)})
		return c.rulesOf(g1) == c.host(1).config.Rules
	})
	c.command(g1, Proposal{Body: number(7)})
	c.eventually("all members have the command, and are quiet", func() bool {
		for id := range c.nodes {
			if c.paceOf(id, g1) >= liveness.Asleep { // the test has missed the time before SleepAfter
				c.command(g1, Proposal{Body: number(0)})
			}
			if c.local(id, g1) != 7 || c.paceOf(id, g1) != liveness.Quiet {
				return false
			}
		}
		return true
	})
	return c, c.leader(g1)
}

// distrusts waits until the followers have a reason to doubt their leader. That it is not their own patience shows in UsedAt, which the test moves.
func (c *cluster) distrusts(leader ident.NodeID, cause func()) {
	c.t.Helper()
	for id := range c.nodes {
		m := c.host(id).member(g1)
		m.loop.callWait(func() {
			m.place.Use()
			m.place.Settle(m.core.LastIndex()+m.reads.Started(), func() int64 { return m.place.UsedAt() + int64(time.Hour) })
		})
	}
	cause()
	c.eventually("a follower becomes the leader without a call", func() bool {
		for id := range c.nodes {
			if h := c.host(id); h != nil && id != leader {
				if info, _ := h.Directory.Info(g1); info.Role == consensus.Leader {
					return true
				}
			}
		}
		return false
	})
}

func TestHazard190_QuietFollowersNoticeALostLeader(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]func(c *cluster, leader ident.NodeID){
		"its node is cut off": func(c *cluster, leader ident.NodeID) { c.cutOff(leader, true) },
		"it fails on a healthy node": func(c *cluster, leader ident.NodeID) {
			m := c.host(leader).member(g1)
			m.loop.callWait(func() { m.fail(errors.New("a test")) })
		},
		"it hears nobody": func(c *cluster, leader ident.NodeID) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for id := range c.nodes {
				c.cut[[2]ident.NodeID{id, leader}] = true
			}
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c, leader := quietGroup(t, neverDue)
			c.distrusts(leader, func() { cause(c, leader) })
		})
	}
}

func TestAQuietGroupFallsAsleep(t *testing.T) { inBubble(t, testAQuietGroupFallsAsleep) }

func testAQuietGroupFallsAsleep(t *testing.T) {
	c, _ := quietGroup(t, group.Config{SleepAfter: 2 * time.Second})
	for id := range c.nodes {
		c.eventually("each member sleeps", func() bool { return c.paceOf(id, g1) == liveness.Asleep })
	}
}

// While a disk is nearly full, the node looks at the log of its members with each heartbeat. That is no use of them: they must sleep and be unloaded, which frees their logs.
func TestHazard97_UpkeepKeepsNoQuietMemberAwake(t *testing.T) {
	inBubble(t, testUpkeepKeepsNoQuietMemberAwake)
}

func testUpkeepKeepsNoQuietMemberAwake(t *testing.T) {
	c, _ := quietGroup(t, group.Config{SleepAfter: time.Second})
	c.eventually("all members sleep", func() bool {
		all := true
		for id := range c.nodes {
			c.host(id).member(g1).shrinkLog()
			all = all && c.paceOf(id, g1) == liveness.Asleep
		}
		return all
	})
}

func TestSomeGroupsAreNeverQuiet(t *testing.T) { inBubble(t, testSomeGroupsAreNeverQuiet) }

func testSomeGroupsAreNeverQuiet(t *testing.T) {
	c := newCluster(t, 1, sumType)
	for i, config := range []group.Config{{SleepAfter: -1}, {SleepAfter: time.Hour, ElectionTimeout: 900 * time.Millisecond}, {SleepAfter: -1, LeaseDrift: 100 * time.Millisecond}, neverDue} {
		c.add(ident.GroupID(i+1), "sum", config, 1)
		c.command(ident.GroupID(i+1), Proposal{Body: number(1)})
	}
	c.eventually("the last group is quiet", func() bool { return c.paceOf(1, 4) == liveness.Quiet })
	for g := range ident.GroupID(3) {
		if p := c.paceOf(1, g+1); p != liveness.Ticking {
			t.Errorf("group %d has pace %d", g+1, p)
		}
	}
}

func (m *member) shrinkLog() { m.log.shrinkLogUnless(m, func() bool { return false }) }
