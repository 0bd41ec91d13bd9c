package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// useWithoutANode lets a group sleep, loses a node that does not lead it, and uses the group until it sleeps again. It returns how far the log
// then goes.
func (c *cluster) useWithoutANode(config group.Config, lose func(ident.NodeID)) (leader, lost, other ident.NodeID, last uint64) {
	c.t.Helper()
	c.add(g1, "sum", config, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	leader = c.unloadedLeader(g1)
	lost, other = leader%3+1, (leader+1)%3+1
	lose(lost)
	if _, err := c.try(leader, g1, Proposal{Body: number(1)}); err != nil {
		c.t.Fatal(err)
	}
	c.awaitUnloaded(g1, leader, other)
	last, _, _ = c.host(leader).Calls.Applied(g1)
	return leader, lost, other, last
}

func (c *cluster) awaitReturned(node ident.NodeID, last uint64) {
	c.t.Helper()
	c.eventually("the returned node has everything", func() bool {
		has, _, err := c.host(node).Calls.Applied(g1)
		return err == nil && has >= last
	})
}

// Hazard 119: the node that led such a group restarts before the lost one is back.
func TestHazard119_ARestartForgetsNoMemberThatIsBehind(t *testing.T) {
	t.Parallel()
	often := drowsy()
	often.SnapshotLeast, often.SnapshotMost = 1, 1
	for name, config := range map[string]group.Config{"snapshot before it is unloaded": drowsy(), "snapshot while it is awake": often} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, sumType)
			leader, lost, other, last := c.useWithoutANode(config, c.stop)
			c.stop(leader)
			c.stop(other)
			for id := range c.nodes {
				c.start(id)
			}
			c.awaitReturned(lost, last)
		})
	}
}

// Hazard 119: a group that is used while a node is lost sleeps without that node's member, and is unloaded. When the node is back, its member
// gets what it missed, although nobody calls the group.
func TestHazard119_AGroupSleepsWithoutALostNode(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(c *cluster, lost ident.NodeID) (back func()){
		"restarted": func(c *cluster, lost ident.NodeID) func() { c.stop(lost); return func() { c.start(lost) } },
		"cut off": func(c *cluster, lost ident.NodeID) func() {
			c.cutOff(lost, true)
			return func() { c.cutOff(lost, false) }
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, sumType)
			var back func()
			_, lost, _, last := c.useWithoutANode(drowsy(), func(node ident.NodeID) { back = lose(c, node) })
			back()
			c.awaitReturned(lost, last)
			c.awaitUnloaded(g1, 1, 2, 3)
		})
	}
}

// Hazard 131: the newest snapshot of a member says that the next start must load it: it was taken while the group was awake, or while a node was
// lost. Later the group has nothing to do, so a restart leaves its members on disk.
func TestHazard131_ARestartLoadsNoGroupThatHasNothingToDo(t *testing.T) {
	t.Parallel()
	often := drowsy()
	often.SnapshotLeast, often.SnapshotMost = 1, 1
	for name, config := range map[string]group.Config{"awake": often, "a node was lost": drowsy()} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, sumType)
			_, lost, _, last := c.useWithoutANode(config, c.stop)
			c.start(lost)
			c.awaitReturned(lost, last)
			c.awaitUnloaded(g1, 1, 2, 3)
			for id := range c.nodes {
				c.stop(id)
			}
			for id := range c.nodes {
				c.start(id)
				if info, _ := c.host(id).Directory.Info(g1); !info.Unloaded {
					t.Errorf("node %d has loaded it", id)
				}
			}
		})
	}
}

func TestADestroyedMemberRemembersNoLostNode(t *testing.T) {
	inBubble(t, testADestroyedMemberRemembersNoLostNode)
}

func testADestroyedMemberRemembersNoLostNode(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	leader := c.leader(g1)
	c.stop(leader%3 + 1)
	c.command(g1, Proposal{Body: number(5)})
	h := c.host(c.leader(g1))
	c.eventually("the group sleeps without the lost node", func() bool { return h.Health.behind.Of(g1) != nil })
	if err := h.Lifecycle.Destroy(g1); err != nil {
		t.Fatal(err)
	}
	if nodes := h.Health.behind.Of(g1); nodes != nil {
		t.Errorf("it remembers %v", nodes)
	}
}

// Hazard 119: the node that led such a group is lost when the other one is back. The third member knows who is behind, too.
func TestHazard119_TheLeaderIsLostWhenTheOtherNodeIsBack(t *testing.T) {
	inBubble(t, testTheLeaderIsLostWhenTheOtherNodeIsBack)
}

func testTheLeaderIsLostWhenTheOtherNodeIsBack(t *testing.T) {
	c := newCluster(t, 3, sumType)
	leader, lost, _, last := c.useWithoutANode(drowsy(), func(lost ident.NodeID) {
		c.stop(lost)
		c.eventually("the other nodes know that one is lost", func() bool {
			return c.host(lost%3+1).Health.peers.Gone(uint64(lost)) && c.host((lost+1)%3+1).Health.peers.Gone(uint64(lost))
		})
	})
	c.stop(leader)
	c.start(lost)
	c.awaitReturned(lost, last)
}

// A leader that forgot such a member would send it a commit index beyond its log, and the member would count as damaged.
func TestHazard119_ALoadThatIsRefusedForgetsNoMemberThatIsBehind(t *testing.T) {
	inBubble(t, testALoadThatIsRefusedForgetsNoMemberThatIsBehind)
}

func testALoadThatIsRefusedForgetsNoMemberThatIsBehind(t *testing.T) {
	c := newCluster(t, 3, sumType)
	leader, lost, _, last := c.useWithoutANode(drowsy(), c.stop)
	h := c.host(leader)
	if _, begins, _ := h.members.Await(g1, residency.Waiter{}, func(residency.Found) error { return nil }); !begins {
		t.Fatal("the leader is no record")
	}
	_, resume := h.members.LoadStuck(g1, new(residency.Load), watchdog.Call{})
	c.start(lost)
	c.eventually("the node is back", func() bool { return !h.Health.gone(uint64(lost)) })
	(*catchUpHost)(&h.loader).Wake(g1)
	if h.Health.behind.Of(g1) == nil {
		t.Error("the leader's node has forgotten who is behind")
	}
	resume()
	_, u := h.find(g1)
	h.loader.reload(g1, u) // the load goes on
	c.awaitReturned(lost, last)
}
