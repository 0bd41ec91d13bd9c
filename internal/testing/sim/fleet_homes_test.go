package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestLeadersFollowCallersThroughFaults(t *testing.T) {
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](1, 4), []string{"homes changed"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Size, p.founders, p.zones, p.follows = Size{Nodes: 4, Groups: 4, Clients: 2}, 0, 3, true
		p.Duration, p.think, p.pace = 70*time.Second, 100*time.Millisecond, 15*time.Second
		return p
	})
}
