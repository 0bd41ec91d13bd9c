package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// The first leader of a group needs no election. After a crash it may have lost entries that the others have acknowledged. If it led the
// same term again, it would give their indexes to other entries.
func TestHazard75_TheFirstLeaderLeadsItsTermOnce(t *testing.T) {
	inBubble(t, testTheFirstLeaderLeadsItsTermOnce)
}

func testTheFirstLeaderLeadsItsTermOnce(t *testing.T) {
	c := newCluster(t, 1, sumType)
	config := quick
	config.ElectionTimeout = time.Minute
	spec := Spec{Group: g1, Member: 1, Name: "g1", Type: "sum", Config: rsm.EncodeConfig(config), InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 2}, {Member: 3, Node: 3}}}
	leads := func() bool {
		c.host(1).loopOf(g1).callWait(func() {})
		info, _ := c.host(1).Directory.Info(g1)
		return info.Role == consensus.Leader && info.Term == 1
	}
	if err := c.host(1).Lifecycle.Start(spec); err != nil || !leads() {
		t.Fatalf("the new member does not lead: %v", err)
	}
	c.stop(1)
	c.start(1)
	if leads() {
		t.Error("after a restart, it leads the same term again")
	}
	c.stop(1)
	c.nodes[1].store = damagedRecords{c.nodes[1].store}
	c.start(1)
	if err := c.host(1).Lifecycle.Start(spec); err != nil || leads() { // the reconciler misses the member
		t.Errorf("after a restart with a damaged record, it leads the same term again: %v", err)
	}
}
