package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestCasesHaveResultsThatGetReceipts(t *testing.T) {
	integration.Only(t)
	var features model.Features
	if err := features.Set("bursts,upgrades,keys,errors,faults,restores"); err != nil {
		t.Fatal(err)
	}
	paths := []string{sim.Receipts, sim.Receipts + sim.DuringFault, sim.Receipts + sim.AfterUpgrade}
	reach(t, paths, func(count func(map[string]int64)) driver.Runner {
		return model.New(model.Simulated(sim.CountingRig(nil, count)), features)
	})
}
