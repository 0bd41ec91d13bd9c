package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Groups with leases go quiet, sleep and are unloaded, while clocks drift and nodes pause, restart and are upgraded from release 4.
func TestHazard295_QuietLeasesHold(t *testing.T) {
	t.Parallel()
	wanted := []string{
		"lease reads at a quiet leader", "attacked lease of a quiet leader", "upgrades",
		"lease reads without the event loop",
	}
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

// Leases are turned on and off while they are attacked. Half of the groups begin without one, so that only the records of their members know of it.
func TestHazard370_LeasesChangeUnderAttack(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	wanted := []string{"leases turned on", "leases turned off", "attacked lease", "lease reads at a quiet leader"}
	holdUntil(t, 10, wanted, func(seed uint64) Plan {
		faults := Lease | Drift | Compact | [...]Faults{Stall, Pause | Transfer | Crash, Power | Sleep, Change | Delay, Deploy | Sleep | Drop}[seed/2%5]
		p := NewPlan(Groups, seed, faults, Sound)
		p.Faults, p.hot, p.upgrade, p.switchesLeases = faults, 0, false, true
		p.Size, p.members = Size{Nodes: 4, Groups: 1, Clients: 2}, 3
		p.think, p.pace, p.Duration, p.applyLag = 60*time.Millisecond, 4*time.Second, time.Minute, 20*time.Millisecond
		p.config = group.Config{SleepAfter: time.Second, UnloadAfter: time.Millisecond, SnapshotFactor: 1, SnapshotLeast: 1000}.WithDefaults()
		if seed%2 == 1 {
			p.config.LeaseDrift = 200 * time.Millisecond
		}
		return p
	})
}
