package fleettest

import (
	"slices"
	"time"
)

// catchUpLimit is how long Stop waits for restarted nodes. A test may have made it impossible for them to catch up.
const catchUpLimit = time.Minute

// awaitRestarted waits, as a careful deploy does, while stopping some nodes could cost a group its quorum only because
// other nodes have not caught up since their restart.
func (f *Fleet) awaitRestarted(stopping []int) {
	f.t.Helper()
	if keepsMajority := 2*(len(f.Nodes())-len(stopping)) > len(f.nodes); !keepsMajority {
		return
	}
	ctx, deadline := f.t.Context(), time.Now().Add(catchUpLimit)
	for i, n := range f.nodes {
		if !n.runs || !n.catchingUp || slices.Contains(stopping, i) {
			continue
		}
		for {
			err := n.now.CaughtUp(ctx)
			if n.catchingUp = err != nil; !n.catchingUp || n.now.Ready() != nil || f.canSpare(n, stopping) {
				break
			}
			if ctx.Err() != nil || time.Now().After(deadline) {
				f.t.Logf("fleettest: Stop no longer waits for node %d: %v", i, err)
				n.catchingUp = false
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// canSpare reports whether a node confirms that all groups keep their quorums. It can tell only for a single node.
func (f *Fleet) canSpare(asked *node, stopping []int) bool {
	if len(stopping) != 1 {
		return false
	}
	check, err := asked.now.Check(f.t.Context(), f.nodes[stopping[0]].config.Name)
	return err == nil && !check.Critical
}
