package engine

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Seal and Unseal may come late and in any order. The group must be open if its last removal was canceled, and closed
// as long as a removal relies on it.
func TestASealEndsWithItsRemovalAndWithNoEarlierOne(t *testing.T) {
	inBubble(t, testASealEndsWithItsRemovalAndWithNoEarlierOne)
}

func testASealEndsWithItsRemovalAndWithNoEarlierOne(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	h := c.host(c.leader(g1))
	do := func(act func(done func(error))) {
		t.Helper()
		ended := make(chan error, 1)
		act(func(err error) { ended <- err })
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
	seal := func(n uint64) { t.Helper(); do(func(done func(error)) { h.Calls.Seal(g1, n, done) }) }
	unseal := func(n uint64) { t.Helper(); do(func(done func(error)) { h.Calls.Unseal(g1, n, done) }) }
	is := func(sealed uint64) {
		t.Helper()
		_, err := c.try(1, g1, Proposal{Body: number(1)})
		if errors.Is(err, protocol.ErrRemoved) != (sealed != 0) {
			t.Errorf("a command: %v", err)
		}
		c.eventually("it is told", func() bool { info, _ := h.Directory.Info(g1); return info.Sealed == sealed })
	}
	seal(1)
	is(1)
	seal(3)
	unseal(2)
	is(3)
	seal(2)
	is(3)
	c.stop(1)
	c.start(1)
	h = c.host(1)
	c.leader(g1)
	is(3)
	unseal(4)
	is(0)
}

// A group that is replaced loses its members while commands are still on their way to it. They must be free to go to the next group.
func TestACommandForASealedGroupHasAKnownOutcomeWhenItsLeaderStops(t *testing.T) {
	inBubble(t, testACommandForASealedGroupHasAKnownOutcomeWhenItsLeaderStops)
}

func testACommandForASealedGroupHasAKnownOutcomeWhenItsLeaderStops(t *testing.T) {
	for _, first := range []protocol.ItemKind{protocol.ItemSeal, protocol.ItemUnseal} {
		c := newCluster(t, 3, sumType)
		c.add(g1, "sum", quick, 1, 2, 3)
		leader := c.leader(g1)
		h, before, command := c.host(leader), make(chan error, 1), make(chan error, 1)
		h.Calls.Seal(g1, 1, func(err error) { before <- err })
		if err := <-before; err != nil {
			t.Fatal(err)
		}
		m := h.member(g1)
		m.loop.callWait(func() { // so that both share an entry
			c.cutOff(leader, true)
			h.Calls.propose(g1, protocol.Item{Kind: first, Body: appendUint64(nil, 1)}, func(err error) { before <- err })
			h.Calls.Propose(g1, Proposal{Body: number(1)}, func(_ []byte, err error) { command <- err })
		})
		c.eventually("the leader has taken them", func() (taken bool) {
			m.loop.callWait(func() { taken = m.inflight.Len() > 0 || m.role != consensus.Leader })
			return taken
		})
		c.stop(leader)
		mayBeOpen := group.OutcomeOf(<-before) == group.Unknown && first == protocol.ItemUnseal
		if err := <-command; err == nil || (group.OutcomeOf(err) == group.Unknown) != mayBeOpen {
			t.Errorf("the group may be open: %v, and the outcome of a command is %v: %v", mayBeOpen, group.OutcomeOf(err), err)
		}
	}
}
