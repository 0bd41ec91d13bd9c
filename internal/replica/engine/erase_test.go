package engine

import "testing"

// A first voter may start only after its node has erased. Entries from the leader's memory would bring deleted data into its log.
func TestErasedEntriesAreSentToNobody(t *testing.T) {
	inBubble(t, testErasedEntriesAreSentToNobody)
}

func testErasedEntriesAreSentToNobody(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.cutOff(3, true)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	erased := must[Status](t)(c.host(c.leader(g1)).Directory.Status(t.Context(), g1)).Core.Commit
	for _, h := range []*Host{c.host(1), c.host(2)} {
		c.eventually("the log is compacted", func() bool {
			saved, err := h.Maintenance.SaveFrom(t.Context(), g1, erased, false, new(uint64))
			return err == nil && h.Maintenance.CompactTo(t.Context(), g1, saved) == nil
		})
	}
	c.cutOff(3, false)
	c.eventually("the third member has the state", func() bool { return c.local(3, g1) == 5 })
	if s := must[Status](t)(c.host(3).Directory.Status(t.Context(), g1)); s.Core.First <= erased {
		t.Errorf("its log begins at %d, and all up to %d was erased", s.Core.First, erased)
	}
}
