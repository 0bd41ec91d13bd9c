package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Nodes crash, lag and give their members away while the fleet erases. No disk has anything old when an erase is complete, and nothing is lost.
func TestHazard290_ErasesLeaveNothingOld(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 3, []string{"erases checked", "loads"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults = Erase | Sleep | [...]Faults{Power | Crash | Recreate, Drain | Configure | Pause | Delay, Partition | Leave | Drop}[seed%3]
		p.pace, p.Duration, p.think = 5*time.Second, 40*time.Second, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter = time.Second, time.Millisecond
		p.Limit(Size{Nodes: 5, Groups: 4})
		return p
	})
}
