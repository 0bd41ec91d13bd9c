package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestHazard63_BackupsDuringFaultsAreWhole(t *testing.T) {
	t.Parallel()
	seeds := uint64(2)
	if integration.Enabled() {
		seeds = 6
	}
	counts := make(map[string]int64)
	for seed := range max(seeds, *fleetSeeds) {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = Backup|Crash|Delay|Partition|Archive|Rot|Sleep, 2*time.Second, 40*time.Second, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter = time.Second, time.Millisecond
		p.Limit(Size{Nodes: 3 + int(seed%2), Groups: 4})
		for name, n := range hold(t, p).Counts {
			counts[name] += n
		}
	}
	t.Log(counts)
	for _, name := range []string{"backups", "unchanged in backups"} {
		if counts[name] == 0 {
			t.Errorf("no %s", name)
		}
	}
}
