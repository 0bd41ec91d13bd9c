package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The database or the log of a node is put back from an older copy, or a snapshot is damaged, while groups are unloaded. Nothing that was
// acknowledged is lost, no member that forgot something goes on, and the fleet returns to full strength without an operator.
func TestHazard139_DamageAndSetBacksHeal(t *testing.T) {
	seeds := uint64(2)
	if integration.Enabled() {
		seeds = 12
	}
	counts := make(map[string]int64)
	for seed := range max(seeds, *fleetSeeds) {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = SetBack|Rot|Sleep|Compact, 3*time.Second, time.Minute, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter, p.config.SnapshotLeast = time.Second, time.Millisecond, 1000
		p.Limit(Size{Nodes: 3 + int(seed%2), Groups: 4})
		for name, n := range hold(t, p).Counts {
			counts[name] += n
		}
	}
	t.Log(counts)
	for _, name := range []string{"database set back", "log set back", "snapshot damaged", "rebuilt", "loads"} {
		if counts[name] == 0 && integration.Enabled() {
			t.Errorf("no %s", name)
		}
	}
}
