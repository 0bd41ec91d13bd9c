package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

// Hazard 70: a backup gets everything that an unloaded member has, and a recovery learns how far its log goes, also if its snapshot lacks the
// last entries.
func TestHazard70_AnUnloadedMemberTellsAllThatItHas(t *testing.T) {
	inBubble(t, testAnUnloadedMemberTellsAllThatItHas)
}

func testAnUnloadedMemberTellsAllThatItHas(t *testing.T) {
	c := newCluster(t, 1, group.RawType("large", func() group.Machine { return new(large) }))
	config := drowsy()
	config.SnapshotLeast = 4000
	c.add(g1, "large", config, 1)
	c.command(g1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 1)
	c.stop(1)
	c.start(1)
	c.eventually("a command is acknowledged in another term", func() bool {
		_, err := c.try(1, g1, Proposal{Body: number(1)})
		return err == nil
	})
	c.awaitUnloaded(g1, 1)
	h := c.host(1)
	s, err := h.Directory.Status(t.Context(), g1)
	if err != nil || !s.Info.Unloaded || s.Core.DurableTerm != s.Info.Term {
		t.Errorf("the last entry is of term %d, and the member says %+v, %v", s.Info.Term, s.Core, err)
	}
	at, state, err := h.Snapshots.OpenState(t.Context(), g1)
	if err != nil {
		t.Fatal(err)
	}
	state.Close()
	if at.Index != s.Core.Durable || at.Term != s.Core.DurableTerm {
		t.Errorf("the state is of index %d, the log ends at %d", at.Index, s.Core.Durable)
	}
}
