package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func (c *cluster) rulesOf(g ident.GroupID) uint8 {
	return c.host(c.leader(g)).member(g).applier.Rules()
}

// A group whose own nodes are all upgraded follows the older rules until the other nodes of the fleet are upgraded too: its members
// may have to go there, and its nodes may have to go back to the older program.
func TestHazard67_GroupsWaitForTheLastNode(t *testing.T) {
	inBubble(t, testGroupsWaitForTheLastNode)
}

func testGroupsWaitForTheLastNode(t *testing.T) {
	c := newCluster(t, 4, sumType)
	c.stop(4)
	c.rules = map[ident.NodeID]uint8{4: feature.First}
	c.start(4)
	c.add(ident.Catalog, "sum", quick, 1, 2, 3, 4)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.eventually("the leader knows what the other nodes know", func() bool {
		leader := c.leader(g1)
		for id := range c.nodes {
			if id != leader && id != 4 && c.host(leader).Health.peers.Of(id).Rules != feature.Newest {
				return false
			}
		}
		return true
	})
	for range 3 {
		c.command(g1, Proposal{Body: number(1)})
	}
	if now := c.rulesOf(g1); now != feature.First {
		t.Fatalf("the group follows rules %d, and node 4 does not know them", now)
	}

	c.stop(4)
	delete(c.rules, 4)
	c.start(4)
	c.eventually("the catalog follows the newest rules by itself", func() bool { return c.rulesOf(ident.Catalog) == feature.Newest })
	c.eventually("the group does so with its next command", func() bool {
		c.command(g1, Proposal{Body: number(1)})
		return c.rulesOf(g1) == feature.Newest
	})
}

// A catalog that is recovered during an upgrade has one member at first, which may be on an upgraded node. The other nodes must be able
// to follow it.
func TestHazard67_ARecoveredCatalogWaitsForTheLastNode(t *testing.T) {
	inBubble(t, testARecoveredCatalogWaitsForTheLastNode)
}

func testARecoveredCatalogWaitsForTheLastNode(t *testing.T) {
	recovered := ident.Catalog.NextCatalog(0)
	c := newCluster(t, 3, sumType)
	c.stop(3)
	c.rules = map[ident.NodeID]uint8{3: feature.First}
	c.start(3)
	c.add(ident.Catalog, "sum", quick, 1, 2, 3)
	c.eventually("node 1 knows that node 3 runs an older program now", func() bool {
		return c.host(1).Health.peers.Of(3).Rules == feature.First
	})
	c.add(recovered, "sum", quick, 1)
	for range 3 {
		c.command(recovered, Proposal{Body: number(1)})
	}
	if now := c.rulesOf(recovered); now != feature.First {
		t.Fatalf("the recovered catalog follows rules %d, and node 3 does not know them", now)
	}
	c.stop(3)
	delete(c.rules, 3)
	c.start(3)
	c.eventually("the recovered catalog follows the newest rules", func() bool { return c.rulesOf(recovered) == feature.Newest })
}
