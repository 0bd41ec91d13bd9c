package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Groups get fewer members right after one of their nodes died. None of them comes to need that node.
func TestHazard150_GroupsShrinkAfterADeath(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](2, 4), []string{"shrunk after a death"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think, p.purgeAfter = Configure|Leave|Sleep, 6*time.Second, time.Minute, time.Second, 3*time.Second
		p.hot, p.config.SleepAfter = Configure, time.Second
		p.Size.Groups = 8
		p.Limit(Size{Nodes: 3 + int(seed%2)})
		return p
	})
}
