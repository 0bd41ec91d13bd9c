package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	probing "github.com/raftfleet/raftfleet/internal/testing/probe"
)

// callObjects sends a command to each object, which creates those that do not exist yet.
func (r *outageRun) callObjects() {
	var calls []func(context.Context, *fleet.Node)
	for _, n := range r.names {
		calls = append(calls, func(ctx context.Context, api *fleet.Node) {
			probing.Call{Through: api, Object: n.text, Done: func(step string, err error) {
				if err != nil {
					r.t.Errorf("a %s of %s: %v", step, n.text, err)
				}
			}}.Command(ctx)
		})
	}
	for some := range slices.Chunk(calls, len(r.machines)) {
		r.operate(some...)
	}
}

func (r *outageRun) createObjects(number int) {
	for range number {
		r.newName("object")
	}
	r.callObjects()
}

func (r *outageRun) setLimit(name, value string) {
	r.wishes(wish{key: limitKey + name, value: value})
	r.operate(func(ctx context.Context, api *fleet.Node) {
		err := api.SetLimits(ctx, map[string]string{name: value})
		if err != nil {
			r.t.Errorf("set %s to %q: %v", name, value, err)
		}
	})
}

// awaitBalanced returns the status of balancing as soon as nothing is left to do.
func (r *outageRun) awaitBalanced() (b fleetview.Balance) {
	r.t.Helper()
	for range 200 {
		r.Wait(2 * time.Second)
		var err error
		r.operate(func(ctx context.Context, api *fleet.Node) { b, err = api.Balance(ctx) })
		if r.failure != nil {
			r.t.Fatal(r.failure)
		}
		if err == nil && b.State == fleetview.BalanceDone {
			return b
		}
	}
	r.t.Fatalf("the fleet is not balanced: %+v", b)
	return b
}

// partners returns with how many others a node shares groups on average, and the number of such pairs.
func (r *outageRun) partners() (mean float64, pairs int) {
	seen := make(map[[2]ident.NodeID]bool)
	for _, g := range r.catalog.machine.AllGroups() {
		for i, a := range g.Target {
			for _, b := range g.Target[:i] {
				seen[[2]ident.NodeID{min(a.Node, b.Node), max(a.Node, b.Node)}] = true
			}
		}
	}
	return 2 * float64(len(seen)) / float64(len(r.machines)), len(seen)
}

// expectPartners waits for balance, and checks the number of partners and the exposure that the fleet reports.
func (r *outageRun) expectPartners(when string, least, most float64) {
	r.t.Helper()
	exposure := r.awaitBalanced().Exposure
	mean, pairs := r.partners()
	r.t.Logf("%s: %+v", when, exposure)
	if mean < least || mean > most {
		r.t.Errorf("%s, a node has %.1f partners on average, want %v to %v", when, mean, least, most)
	}
	if exposure.FatalPairs != pairs {
		r.t.Errorf("%s, %d pairs of nodes share groups, and the fleet reports %+v", when, pairs, exposure)
	}
}

// loseNode crashes the node of some leader, and waits until its members have been replaced.
func (r *outageRun) loseNode() {
	r.t.Helper()
	r.setLimit("purge_after", "5s")
	lost := r.byID[r.catalog.machine.AllGroups()[0].Preferred]
	r.crashFor(lost, time.Hour)
	repaired := func() bool { return r.catalog.machine.NumHosted(lost.id) == 0 }
	if !r.runUntil(r.now+int64(5*time.Minute), repaired) {
		r.t.Fatalf("node %d keeps its members: %v", lost.id, r.failure)
	}
}

func TestHazard450_ANewFleetHasCopysetsAndKeepsThemInARepair(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	runInRegions(t, firstSeed(t), 18, func(r *outageRun) {
		r.createObjects(120)
		if mean, _ := r.partners(); mean > 7 {
			t.Errorf("the objects begin with %.1f partners for each node", mean)
		}
		r.expectPartners("at first", 5, 8)
		r.loseNode()
		r.expectPartners("after the repair", 5, 9)
		_, before := r.partners()
		r.createObjects(60)
		if _, after := r.partners(); after > before+5 {
			t.Errorf("new objects raise the pairs of partners from %d to %d", before, after)
		}
	})
}

func TestAnOperatorTurnsCopysetsOn(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	runInRegions(t, firstSeed(t), 18, func(r *outageRun) {
		r.setLimit("partners", "0")
		r.setLimit("cooldown", "0s")
		r.createObjects(150)
		r.expectPartners("without copysets", 11, 12)
		r.setLimit("partners", "4")
		r.expectPartners("with copysets", 4, 7)
		r.callObjects()
	})
}

func TestThreeHundredNodesHaveFewPartners(t *testing.T) {
	integration.OnlyMore(t)
	t.Parallel()
	runInRegions(t, firstSeed(t), 300, func(r *outageRun) {
		r.createObjects(900)
		r.expectPartners("at first", 4, 10)
		r.loseNode()
		r.expectPartners("after the repair", 4, 10)
		r.callObjects()
	})
}
