package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Groups get fewer members right after one of their nodes died. None of them comes to need that node.
func TestHazard150_GroupsShrinkAfterADeath(t *testing.T) {
	seeds := uint64(4)
	if integration.Enabled() {
		seeds = 8
	}
	var shrunk int64
	for seed := range max(seeds, *fleetSeeds) {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think, p.purgeAfter = Configure|Leave|Sleep, 6*time.Second, time.Minute, time.Second, 3*time.Second
		p.hot, p.config.SleepAfter = Configure, time.Second
		p.Size.Groups = 8
		p.Limit(Size{Nodes: 3 + int(seed%2)})
		shrunk += hold(t, p).Counts["shrunk after a death"]
	}
	t.Logf("%d groups were shrunk after a death", shrunk)
	if shrunk == 0 {
		t.Error("no group was shrunk after a death")
	}
}
