package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Fresh nodes are cut off from each other while they choose who creates the fleet, and gossip has not noticed yet. They create one fleet.
func TestHazard39_FoundersThatAreCutOffCreateOneFleet(t *testing.T) {
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](6, 20), nil, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = Partition, 3*time.Second, 12*time.Second, time.Second
		p.Size, p.founders, p.zones = Size{Nodes: 3, Groups: 1, Clients: 1}, 3, 1
		return p
	})
}

// Nodes are drained and activated again, and an operator has allowed one move at a time.
func TestHazard47_MovesKeepToTheLimit(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](1, 2), []string{"moves at the limit"}, oneMovePlan)
}

func oneMovePlan(seed uint64) Plan {
	p := NewPlan(Fleets, 24*seed, AllFaults, Sound)
	p.Faults, p.pace, p.Duration, p.think, p.callTimeout = Drain, 6*time.Second, 40*time.Second, time.Second, 3*time.Second
	p.Size, p.founders, p.zones, p.oneMove = Size{Nodes: 5, Groups: 8, Clients: 1}, 0, 1, true
	return p
}

// An operator sets limits, valid and not, several times a second.
func TestHazard47_WrongLimitsAreRefused(t *testing.T) {
	t.Parallel()
	holdUntil(t, 1, []string{"limits set", "limits refused"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound)
		p.Faults, p.hot, p.pace, p.Duration, p.think = Balance, Balance, 500*time.Millisecond, 30*time.Second, time.Second
		p.Size, p.founders, p.zones = Size{Nodes: 3, Groups: 1, Clients: 1}, 0, 1
		return p
	})
}

// Nodes stay away for so long that their members would be replaced, often two at a time.
func TestHazard47_TheSafetyHoldStopsMoves(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](1, 2), []string{"moves"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound)
		p.Faults, p.pace, p.Duration, p.think, p.purgeAfter = Leave, 5*time.Second, time.Minute, time.Second, 8*time.Second
		p.Size, p.founders, p.zones = Size{Nodes: 7, Groups: 6, Clients: 1}, 0, 1
		return p
	})
}

// Objects are unloaded before their first command, and builds with other fields load them. No node reports dropped fields.
func TestHazard169_UnusedObjectsDropNoFields(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](1, 3), []string{"rollbacks", "loads"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 120*seed+6, AllFaults, Sound) // the builds differ in a field
		p.Faults, p.pace, p.Duration, p.think = Deploy|Sleep, 8*time.Second, 25*time.Second, time.Hour
		p.Size, p.founders, p.zones = Size{Nodes: 3, Groups: 4, Clients: 1}, 0, 1
		p.config.SleepAfter, p.config.UnloadAfter = time.Second, time.Millisecond
		return p
	})
}
