package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A process that has kept the first term of one group has no right to that of another, which has no other
// member to confirm the succession.
func TestOnlyAKeptFirstTermOutlastsItsProcess(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	w := newTallies(t, 3, 0)
	n := w.nodes[0]
	ledHere := func(replicas int) *groupModel {
		for {
			if g := w.addTally(fmt.Sprint("tally-", len(w.groups)), replicas); g.leader() == n {
				return g
			}
		}
	}
	kept, lost := ledHere(3), ledHere(1)
	w.Wait(2 * time.Minute) // a start loads the members that have no snapshot yet
	for range 2 {
		w.machineOf(n).close()
		w.Wait(20 * time.Second)
		if kept.firstBoot != n.boot || w.failure != nil {
			t.Fatalf("boot %d may lead the first term, want %d: %v", kept.firstBoot, n.boot, w.failure)
		}
	}
	w.raise(kept.name)
	if kept.newest != 1 {
		t.Errorf("the group has gone on to term %d", kept.newest)
	}
	lost.leads(n, lost.leaders[1], 1)
	if w.failure == nil || w.failure.Invariant != Elected {
		t.Errorf("a process leads a first term that it has not kept, and the check says: %v", w.failure)
	}
}
