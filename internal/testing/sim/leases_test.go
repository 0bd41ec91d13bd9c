package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// Groups with leases go quiet, sleep and are unloaded, while clocks drift and nodes pause, restart and are upgraded from release 4.
func TestHazard295_QuietLeasesHold(t *testing.T) {
	t.Parallel()
	wanted := []string{"lease reads at a quiet leader", "attacked lease of a quiet leader", "upgrades to quiet leases", "lease reads without the event loop"}
	holdUntil(t, 8, wanted, func(seed uint64) Plan {
		const faults = Lease | Drift | Pause | Crash | Sleep | Transfer
		p := NewPlan(Groups, seed, faults, Sound)
		p.Faults, p.hot, p.upgrade = faults, Lease, false
		p.Size, p.members = Size{Nodes: 3, Groups: 1, Clients: 2}, 3
		p.think, p.pace, p.Duration = 200*time.Millisecond, 2*time.Second, 30*time.Second
		p.config = group.Config{LeaseDrift: 200 * time.Millisecond, SleepAfter: time.Second, UnloadAfter: time.Millisecond}.WithDefaults()
		if seed%2 == 0 {
			p.think = 30 * time.Millisecond
		}
		if seed%4 == 3 {
			p.olderRulesFor = 5 * time.Second
		}
		return p
	})
}
