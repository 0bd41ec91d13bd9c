package model_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestTheModelReachesFunctions(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holds := []string{"meet a call while they hold", "die while they hold", "outlast a hold"}
	for _, c := range []struct {
		target   model.Target
		features string
		missing  []string
	}{
		{model.Grouptest.WithTables(), "functions,keys,errors,ending,added", []string{
			"end with ok", "end with error of the function", "end with panic of the function", "end with key reused", "get a stored value",
			"commit beside an absent object", "hold", "get the stored value of their request", "lose their key while they run",
		}},
		{simulated.WithTables(), "functions,keys,faults,edits", append(holds, "commit after a fault", "meet a full disk")},
		{
			simulated, "functions,builds,restores",
			[]string{"commit with an old build", "commit during a backup", "commit after a restore"},
		},
		{simulated, "functions,bursts,upgrades", []string{"meet release 5", "hold"}},
		{model.Client, "functions,keys", []string{"hold", "get a stored value"}},
	} {
		var features model.Features
		if err := features.Set(c.features); err != nil {
			t.Fatal(err)
		}
		for s := uint64(0); len(c.missing) > 0; s++ {
			f := model.New(c.target, features).Try(s)
			if f.Violation != nil || s == 50 {
				t.Fatalf("there are no functions that %q: %v", c.missing, f)
			}
			c.missing = slices.DeleteFunc(c.missing, func(what string) bool { return f.Counts["functions that "+what] > 0 })
		}
	}
}

func TestFunctionsMeetReadsOfThePastAndRewinds(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	missing := []string{"functions that run again", "functions that run beside a rewind"}
	for s := uint64(0); len(missing) > 0; s++ {
		f := past.New(sim.Rig(nil), past.Functions).Try(s)
		if f.Violation != nil || s == 20 {
			t.Fatalf("there are no %q: %v", missing, f)
		}
		missing = slices.DeleteFunc(missing, func(what string) bool { return f.Counts[what] > 0 })
	}
}
