package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// bankOnDisk returns plans in which the accounts of the bank have their rows on disk.
func bankOnDisk(faults Faults) func(seed uint64) Plan {
	return func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = faults, 4*time.Second, 35*time.Second, 200*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter, p.bank, p.rowsOnDisk = time.Second, time.Millisecond, true, true
		p.Limit(Size{Nodes: 3 + int(seed%2), Groups: 1, Clients: 1})
		return p
	}
}

func TestHazard275_RowsOnDiskSurviveCrashes(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 1, []string{"snapshots with rows on disk", "writes of rows lost"}, bankOnDisk(Power|Duplicate|Transfer))
}

func TestHazard275_RowsOnDiskAreMovedAndRestored(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 2, []string{"snapshots with rows on disk", "drained", "banks restored"}, bankOnDisk(Backup|Drain|Delay|Duplicate|Transfer))
}

func TestHazard275_RowsOnDiskSurviveFullAndFailingDisks(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 1, []string{"no space for rows", "failing"}, bankOnDisk(Full|Failing|Crash|Transfer))
}

func TestHazard276_DamagedRowsHeal(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 2, []string{"rows damaged", "rows set back", "rebuilt"}, bankOnDisk(Rot|SetBack|Transfer|Sleep))
}
