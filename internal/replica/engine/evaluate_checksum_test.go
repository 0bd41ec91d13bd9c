package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Such an entry would stop all members, and again at each start.
func TestTheEntryThatMakesAnObjectMayAskForAChecksum(t *testing.T) {
	inBubble(t, testTheEntryThatMakesAnObjectMayAskForAChecksum)
}

func testTheEntryThatMakesAnObjectMayAskForAChecksum(t *testing.T) {
	d := group.DefineObject("tally", func() *int { return new(int) })
	group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
	c := newCluster(t, 1, d)
	c.add(g1, "tally", group.Config{}, 1)
	c.leader(g1)
	answer := make(chan error, 1)
	c.host(1).Calls.propose(g1, protocol.Item{Kind: protocol.ItemChecksum, Body: appendUint64(nil, 0)}, func(err error) { answer <- err })
	if err := <-answer; err != nil {
		t.Fatal(err)
	}
	c.eventually("the group is an object", func() bool { return c.host(1).member(g1).applier.Kind().Object })
	c.command(g1, behavingCommand("step"))
}
