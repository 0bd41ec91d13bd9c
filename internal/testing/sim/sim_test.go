package sim

import (
	"flag"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var (
	groupSeeds = flag.Uint64("groupseeds", tuning.Runs[uint64](40, 80), "how many seeds of groups to run")
	fleetSeeds = flag.Uint64("fleetseeds", 0, "how many seeds of fleets to run, if more than a few")
)

// shortRun is how many steps the faults of a group's run last here: many short runs find
// more in the same time than a few long ones.
const shortRun = 8000

// shortPlan is the plan of a seed of groups with every kind of fault.
func shortPlan(seed uint64) Plan {
	p := NewPlan(Groups, seed, AllFaults, Sound)
	p.Steps = shortRun
	return p
}

func hold(t *testing.T, p Plan) Result {
	t.Helper()
	r := Run(p)
	if r.Violation != nil {
		t.Fatalf("seed %d, faults %v: %v", p.Seed, p.Faults, r.Violation)
	}
	return r
}

// firstSeed returns where the seeds of a test begin. That is 0, unless RAFTFLEET_SEED is set.
func firstSeed(t *testing.T) uint64 { return seed.Of(t) - 1 }

// holdUntil runs at least some seeds of fleets, and more until everything that is wanted has happened.
func holdUntil(t *testing.T, least uint64, wanted []string, plan func(seed uint64) Plan) {
	t.Helper()
	const most = 30
	first := firstSeed(t)
	counts := make(map[string]int64)
	missing := func(name string) bool { return counts[name] == 0 }
	for seed := uint64(0); seed < max(least, *fleetSeeds) || slices.ContainsFunc(wanted, missing); seed++ {
		if seed >= max(most, least, *fleetSeeds) {
			t.Fatalf("not all of %q happen in %d seeds: %v", wanted, seed, counts)
		}
		for name, n := range hold(t, plan(first+seed)).Counts {
			counts[name] += n
		}
	}
	t.Log(counts)
}

func TestGroupsHold(t *testing.T) {
	t.Parallel()
	for shard := range uint64(4) {
		t.Run(fmt.Sprint(shard), func(t *testing.T) {
			t.Parallel()
			for seed := shard; seed < *groupSeeds; seed += 4 {
				hold(t, shortPlan(seed))
			}
		})
	}
}

func TestFleetsHold(t *testing.T) {
	t.Parallel()
	for seed := range max(3, *fleetSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed > 0 && *fleetSeeds == 0 {
				integration.Only(t)
			}
			hold(t, NewPlan(Fleets, firstSeed(t)+seed, AllFaults, Sound))
		})
	}
}

// The same plan leaves the same trace, down to every message, and the same result.
func TestAPlanGivesOneRun(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	plans := []Plan{NewPlan(Fleets, 3, AllFaults, Sound)}
	for seed := range tuning.Runs[uint64](4, 10) {
		plans = append(plans, shortPlan(seed))
	}
	for _, p := range plans {
		if a, b := Run(p), Run(p); !reflect.DeepEqual(a, b) {
			t.Errorf("seed %d: %+v, then %+v", p.Seed, a, b)
		}
	}
}

// The checks must detect every world that breaks an assumption of the code.
func TestBrokenWorldsAreDetected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		level  Level
		broken Broken
		faults Faults
		found  []Invariant
	}{
		"groups on disks that do not sync": {Groups, NoSync, AllFaults, []Invariant{Recovers, Starts, Kept, Durable}},
		"fleets on disks that do not sync": {Fleets, NoSync, AllFaults, nil},
		"clocks beyond what leases allow":  {Groups, WildClocks, Lease | Drift, []Invariant{Fresh, Leased}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(200) {
				r := Run(NewPlan(c.level, seed, c.faults, c.broken))
				switch {
				case r.Violation == nil:
					continue
				case c.found != nil && !slices.Contains(c.found, r.Violation.Invariant):
					t.Fatalf("seed %d: %v", seed, r.Violation)
				}
				return
			}
			t.Fatal("200 seeds found nothing")
		})
	}
}

// Every kind of fault has an effect, in some seeds.
func TestFaultsTakeEffect(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, c := range map[string]struct {
		seeds  uint64
		plan   func(seed uint64) Plan
		wanted []string
	}{
		"groups": {1000, func(seed uint64) Plan { return NewPlan(Groups, seed, AllFaults, Sound) }, []string{
			"log full", "no space for a snapshot", "flip", "failing read", "failing write", "failing sync", "failing store",
			"power lost unsynced", "power lost mixed", "to a former member", "huge number", "timers fired", "effects run", "ended",
		}},
		"an operator who pauses and limits moves": {150, func(seed uint64) Plan {
			if seed%2 == 1 && !integration.More() { // by chance, moves are at the limit in only one seed of fifteen
				return oneMovePlan(seed / 2)
			}
			p := NewPlan(Fleets, seed, AllFaults, Sound)
			p.Faults |= Balance
			p.pace = 2 * time.Second
			return p
		}, []string{"pauses", "limits set", "limits refused", "views", "moves", "moves at the limit"}},
		"removals that are interrupted": {20, func(seed uint64) Plan {
			p := NewPlan(Fleets, seed, Crash|Delay, Sound)
			p.Faults |= Recreate | Archive | Cut
			return p
		}, []string{"removals cut at their record", "removals cut at their seal", "removals canceled"}},
		// Nodes that know better refuse a copy of a folder. If all of them are away it is
		// accepted, until the catalog is back.
		"copies of folders": {20, func(seed uint64) Plan {
			p := NewPlan(Fleets, seed, Crash|Delay, Sound)
			p.Faults |= Stop | Copy
			p.pace = 2 * time.Second
			return p
		}, []string{"copies met", "copies taken"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			counts := make(map[string]int64)
			missing := func(name string) bool { return counts[name] == 0 }
			for seed := uint64(0); seed < c.seeds && slices.ContainsFunc(c.wanted, missing); seed++ {
				for name, n := range hold(t, c.plan(seed)).Counts {
					counts[name] += n
				}
			}
			for _, name := range c.wanted {
				if missing(name) {
					t.Errorf("no %s in %d seeds", name, c.seeds)
				}
			}
		})
	}
}

// Nodes are upgraded to a program with newer rules, each when it restarts. Members with the
// old and the new program never differ, and in the end the group follows the new rules.
// Moves and lost disks are left out, as they would bring members to nodes that are not upgraded.
func TestHazard55_MembersOfTwoVersionsAgree(t *testing.T) {
	t.Parallel()
	raised := int64(0)
	for seed := range tuning.Runs[uint64](10, 40) {
		p := NewPlan(Groups, seed, AllFaults&^(Change|Wipe|Flip|Recreate), Sound)
		p.Faults |= Crash
		p.Steps, p.upgrade = shortRun, true
		raised += hold(t, p).Counts["newer rules"]
	}
	if raised == 0 {
		t.Fatal("no group followed newer rules")
	}
}

// The catalog loses the majority of its voters, again and again. Operators recover it from copies that lack the last decisions, also two
// of them at the same time, and the former voters return. Every group keeps what it acknowledged, and one catalog is left.
func TestHazard64_65_CatalogsAreRecovered(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, tuning.Runs[uint64](1, 3), []string{"catalogs lost", "catalogs recovered", "groups confirmed"}, func(seed uint64) Plan {
		return NewPlan(Fleets, 8*seed+7, AllFaults, Sound)
	})
}
