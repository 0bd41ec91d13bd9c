package nodes_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// slowMayEnd is locked by a test as long as the command slow should take.
var slowMayEnd sync.Mutex

var slow = group.Command0(counterType, "slow", func(*counter) (group.None, error) {
	slowMayEnd.Lock()
	defer slowMayEnd.Unlock()
	return group.None{}, nil
})

// A call whose context has no deadline ends with CallTimeout, also at the leader itself.
func TestCallTimeoutBoundsALocalCall(t *testing.T) {
	cfg := testConfig(t, "n1")
	cfg.CallTimeout = 300 * time.Millisecond
	n := activate(t, "z1", cfg)
	ctx := withTime(t) // it has a deadline, so CallTimeout does not limit these calls
	if err := n.AddConsensusGroup(ctx, "g", 1, counterType); err != nil {
		t.Fatal(err)
	}
	if _, err := add.Call(ctx, n, "g", 1); err != nil {
		t.Fatal(err)
	}
	slowMayEnd.Lock()
	defer slowMayEnd.Unlock() // before the node is closed, because Close waits for the command
	_, err := slow.Call(context.Background(), n, "g")
	if !errors.Is(err, context.DeadlineExceeded) || fleet.OutcomeOf(err) != fleet.Unknown {
		t.Fatalf("a call that takes longer than CallTimeout: %v (%s)", err, fleet.OutcomeOf(err))
	}
}

var slower = group.Command0(counterType, "slower", func(c *counter) (int64, error) {
	time.Sleep(2500 * time.Millisecond) // longer than one attempt waits, on purpose
	c.N++
	return c.N, nil
})

// If a command takes longer than one attempt, the call still waits for it as long as it may, also on the node that
// leads. The command is applied once.
func TestASlowCommandIsWaitedForAtTheLeader(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	n := activate(t, "z1", testConfig(t, "n1"))
	if err := n.AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
		t.Fatal(err)
	}
	bounded, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for i, ctx := range []context.Context{bounded, context.Background()} { // the other has CallTimeout
		if sum, err := slower.Call(ctx, n, "g"); err != nil || sum != int64(i+1) {
			t.Fatalf("a command that takes 2.5 s: %d, %v", sum, err)
		}
	}
	mustAdd(t, n, "g", 1, 3)
}
