package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// operatorPlan has no faults but those of operate.
func operatorPlan(seed uint64) Plan {
	p := NewPlan(Fleets, 24*seed, AllFaults, Sound)
	p.Faults, p.operates, p.pace, p.Duration, p.think = Look, true, 5*time.Second, 10*time.Second, time.Second
	p.Size, p.founders, p.zones = Size{Nodes: 4, Groups: 2, Clients: 1}, 0, 1
	return p
}

func TestHazard240_ADrainOutlastsRestarts(t *testing.T) {
	t.Parallel()
	holdUntil(t, 2, []string{"drained nodes restarted"}, operatorPlan)
}

func TestHazard241_ChangesOfAConfigurationAtOnceAllHold(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 3, []string{"configurations changed at once"}, func(seed uint64) Plan { return operatorPlan(seed + 100) })
}
