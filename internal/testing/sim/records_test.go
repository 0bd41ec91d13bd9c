package sim

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Nodes without memory keep most replicas as records through all faults, also while they are upgraded.
func TestHazard293_MostReplicasAreRecords(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	reached := []string{"entries of records", "votes of records", "reads of records", "upgrades"}
	reached = append(reached, "followers caught up by sleeping leaders", "crash", "changes")
	reached = append(reached, "no space for a snapshot")
	holdUntil(t, tuning.Runs[uint64](12, 100), reached, func(seed uint64) Plan {
		return shortPlan(firstRecordSeed + 5*seed%(firstLargeSeed-firstRecordSeed))
	})
}

func TestHazard293_NewFollowersBeginAsRecords(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	reached := []string{"members that begin as records", "entries of records"}
	holdUntil(t, tuning.Runs[uint64](2, 10), reached, func(seed uint64) Plan {
		return NewPlan(Fleets, firstRecordSeed+seed%(firstLargeSeed-firstRecordSeed), AllFaults, Sound)
	})
}
