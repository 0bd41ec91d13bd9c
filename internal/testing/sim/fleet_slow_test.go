package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// While all disks are slow, no leadership moves. When one is, its node leads nothing until it has been well for a while.
func TestHazard250_ASlowNodeStepsBack(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](1, 2), []string{"leaderships back"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, Sleep|Compact, Sound) // neither rooms nor lost catalogs
		p.slowDisks, p.Duration, p.think, p.settle = true, slowDisksTake, 100*time.Millisecond, time.Second
		p.Size, p.founders, p.zones, p.lateJoiner = Size{Nodes: 3 + int(seed%2), Groups: 6, Clients: 2}, 0, 1, 0
		p.config.HeartbeatInterval, p.config.ElectionTimeout = 200*time.Millisecond, time.Second
		return p
	})
}

func TestFleetsWithASlowDiskHold(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed := range max(1, *fleetSeeds) {
		p := NewPlan(Fleets, firstSeed(t)+seed+1, AllFaults, Sound)
		p.slowDisks = p.Faults&^(Sleep|Compact) != 0
		hold(t, p)
	}
}
