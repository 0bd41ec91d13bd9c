package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// The timers of groups that are on disk only fire on time, also without their leader and after a restart.
func TestHazard210_TimersOfUnloadedGroupsFire(t *testing.T) {
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](8, 24), []string{"timers of unloaded groups", "timers whose unloaded leader was lost", "timers that a restart left on disk"}, func(seed uint64) Plan {
		p := NewPlan(Groups, 35*seed, Sleep|Transfer, Sound)
		p.Faults |= Sleep
		p.Steps, p.Size, p.members = 2000, Size{Nodes: 3, Groups: 1, Clients: 1}, 3
		p.config.SleepAfter, p.config.UnloadAfter = time.Second, time.Millisecond
		return p
	})
}
