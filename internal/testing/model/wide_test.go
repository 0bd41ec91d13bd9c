package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/deploys"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/functions"
	"github.com/raftfleet/raftfleet/internal/testing/model/indexes"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestEverySpecificationGetsLargeFleetsAndTheSharedFaults(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	const features = model.Faults | model.Transactions | model.Keys
	for name, newModel := range map[string]func(rig.Target) driver.Runner{
		"sim":       func(on rig.Target) driver.Runner { return model.New(model.Simulated(on), features) },
		"deploys":   func(on rig.Target) driver.Runner { return deploys.New(on, "") },
		"history":   func(on rig.Target) driver.Runner { return past.New(on, past.Faults) },
		"indexes":   func(on rig.Target) driver.Runner { return indexes.New(on, "faults") },
		"functions": func(on rig.Target) driver.Runner { return functions.New(on, "mixed") },
	} {
		t.Run(name, func(t *testing.T) {
			if name != "sim" { // all specifications get their fleets and faults from the same rig
				integration.OnlyMore(t)
			}
			missing := []string{
				"fleets of 9 nodes", sim.FullDisks, sim.StaleCatalog, sim.ZonePause, sim.ClockStep, sim.LeaderChange,
			}
			reach(t, missing, func(count func(map[string]int64)) driver.Runner {
				return onlyWide{newModel(sim.CountingRig(nil, count))}
			})
		})
	}
}

// onlyWide runs the nth wide seed in place of seed n.
type onlyWide struct{ driver.Runner }

func (w onlyWide) Try(n uint64) *driver.Finding {
	for seed := uint64(rig.FirstWide); ; seed++ {
		if !rig.Wide(seed) {
			continue
		}
		if n == 0 {
			return w.Runner.Try(seed)
		}
		n--
	}
}
