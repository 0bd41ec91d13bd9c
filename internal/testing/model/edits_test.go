package model_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestTheModelReachesEdits(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	var counts map[string]int64
	filling := model.Simulated(sim.CountingRig(nil, func(of map[string]int64) { counts = of }))
	for _, c := range []struct {
		target   model.Target
		features string
		missing  []string
	}{
		{model.Grouptest, "edits,streams,keys,ending", []string{"insert", "replace", "update", "delete", "of a state", "with a version", "repeated", "after an end", "error"}},
		{filling, "edits,keys,faults", []string{"after a fault", "on full disks", "log full", "repeated"}},
		{simulated, "edits,keys,builds,restores", []string{"with an old build", "after a restore"}},
	} {
		var features model.Features
		if err := features.Set(c.features); err != nil {
			t.Fatal(err)
		}
		for s := uint64(0); len(c.missing) > 0; s++ {
			f := model.New(c.target.WithTables(), features).Try(s)
			if f.Violation != nil || s == 50 {
				t.Fatalf("no edit was %q: %v", c.missing, f)
			}
			c.missing = slices.DeleteFunc(c.missing, func(what string) bool { return f.Counts[what] > 0 || counts[what] > 0 })
		}
	}
}
