package model_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

// crossed returns each of the main paths of direct transactions under each circumstance.
func crossed(circumstances ...string) (counts []string) {
	for _, path := range []string{sim.SuccessorVotes, sim.ReservedVotes, sim.Conflicts} {
		for _, c := range circumstances {
			counts = append(counts, path+c)
		}
	}
	return counts
}

// reach runs seeds until they have had all the missing counts.
func reach(t *testing.T, missing []string, newModel func(count func(map[string]int64)) driver.Runner) {
	t.Parallel()
	m := newModel(func(counts map[string]int64) {
		missing = slices.DeleteFunc(missing, func(what string) bool { return counts[what] > 0 })
	})
	for s := uint64(0); len(missing) > 0; s++ {
		if f := m.Try(s); f.Violation != nil {
			t.Fatal(f)
		}
		if s == 30 {
			t.Fatalf("no case has %q", missing)
		}
	}
}

// Cases with all these features need over twenty seeds to reach every path, so only .ci/search waits for that.
func TestBurstsReachAllPathsOfDirectTransactions(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	disturbed := crossed(sim.DuringFault, sim.DuringBackup)
	upgraded := append(crossed(sim.AfterUpgrade), sim.FailedSuccessors, sim.VotesAlone, sim.Releases, sim.LateCopies)
	cases := map[string][]string{"faults,restores": disturbed, "upgrades": upgraded}
	if integration.More() {
		cases["upgrades,faults,restores"] = slices.Concat(disturbed, upgraded)
	}
	for names, paths := range cases {
		t.Run(names, func(t *testing.T) {
			var features model.Features
			if err := features.Set("bursts,keys,errors," + names); err != nil {
				t.Fatal(err)
			}
			reach(t, paths, func(count func(map[string]int64)) driver.Runner {
				return model.New(model.Simulated(sim.CountingRig(nil, count)), features)
			})
		})
	}
}

func TestBurstsMeetReadsOfThePastAndRewinds(t *testing.T) {
	integration.Only(t)
	paths := append(crossed("", sim.AfterUpgrade), sim.DirectVotes+sim.DuringRewind)
	reach(t, paths, func(count func(map[string]int64)) driver.Runner {
		return past.New(sim.CountingRig(nil, count), past.Bursts)
	})
}
