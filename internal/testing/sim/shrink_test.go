package sim

import (
	"math/bits"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// What is left of a failing plan has less of everything, fails in the same way, and is
// what its seed gives when it is drawn with no more than that.
func TestShrink(t *testing.T) {
	integration.OnlyMore(t)
	t.Parallel()
	for seed := range uint64(40) {
		p := NewPlan(Fleets, seed, AllFaults, NoSync)
		r := Run(p)
		if r.Violation == nil || weight(p) < 25 {
			continue
		}
		small, found := Shrink(t.Context(), p, 100)
		if found.Violation == nil || found.Violation.Invariant != r.Violation.Invariant {
			t.Fatalf("seed %d fails with %v, shrunk with %v", seed, r.Violation, found.Violation)
		}
		if small.Steps == 0 || small.Steps > r.Violation.Step {
			t.Errorf("seed %d, failing at step %d, is shrunk to %d steps", seed, r.Violation.Step, small.Steps)
		}
		if weight(small) > weight(p)*3/4 {
			continue // it takes most of what happened
		}
		again := NewPlan(Fleets, seed, small.Faults, NoSync)
		again.Limit(small.Size)
		again.Steps = small.Steps
		if r := Run(again); r.Violation == nil || *r.Violation != *found.Violation {
			t.Errorf("seed %d: the shrunk plan fails with %v, drawn again with %v", seed, found.Violation, r.Violation)
		}
		return
	}
	t.Error("no seed of 40 fails and is shrunk by a quarter")
}

func weight(p Plan) int {
	return p.Size.Nodes + p.Size.Groups + p.Size.Clients + bits.OnesCount64(uint64(p.Faults))
}

func TestShrinkLeavesAPlanThatHolds(t *testing.T) {
	p := NewPlan(Fleets, 1, AllFaults, Sound)
	p.Limit(Size{Nodes: 3, Groups: 1, Clients: 1})
	p.Steps = 1000
	if q, r := Shrink(t.Context(), p, 10); r.Violation != nil || q.Faults != p.Faults || q.Size != p.Size {
		t.Errorf("%+v, %v", q, r.Violation)
	}
}
