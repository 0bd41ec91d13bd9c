package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Backups are made during faults, and another fleet restores the last one, also during faults.
func TestHazard63_BackupsDuringFaultsRestoreWhole(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](2, 3), []string{"unchanged in backups", "fleets restored", "groups from backups", "restores cut off"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed+8*(seed%2), AllFaults, Sound) // every other one has rooms, none loses its catalog
		p.Faults, p.pace, p.Duration, p.think = Backup|Crash|Delay|Partition|Archive|Rot|Sleep, 2*time.Second, 25*time.Second, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter = time.Second, time.Millisecond
		p.Limit(Size{Nodes: 3 + int(seed%2), Groups: 4})
		return p
	})
}

// One backup would overtake another in only about four of ten seeds.
func TestHazard63_BackupsAtTheSameTimeLackNothing(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	plan := func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound)
		p.Faults, p.pace, p.Duration, p.think, p.bank = Backup, time.Second, 6*time.Second, 0, true
		p.Limit(Size{Nodes: 3, Groups: 2, Clients: 1})
		return p
	}
	holdUntil(t, tuning.Runs[uint64](6, 10), []string{"backups", "calls of the bank"}, plan)
	hold(t, plan(485682814)) // an account ended during the last backup, and the check did not wait for its removal
}
