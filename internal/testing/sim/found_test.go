package sim

import "testing"

// Seeds that a search once found to fail stay in the tests. A seed gives another run when the code changes, so each bug also has a
// test of its own.
func TestSeedsThatFailedHold(t *testing.T) {
	for _, found := range []struct {
		level Level
		seed  uint64
	}{
		{Fleets, 3108}, // a late handshake of a process that had ended was reported as a copy of its node
	} {
		hold(t, NewPlan(found.level, found.seed, AllFaults, Sound))
	}
}
