package planner

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/placement"
)

// drainOf returns a fleet of four nodes that drains one with very many members of a size, while its calls are fast.
func drainOf(t *testing.T, size int64) *fleet {
	f := newFleet(t, 4, 1, 0)
	for i := range 7000 {
		f.apply(&catalog.AddGroup{Name: fmt.Sprint("g", i), Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}, Preferred: 2})
	}
	f.apply(&catalog.SetNodeState{ID: 1, To: placement.Draining})
	f.size, f.calls, f.took = func(ident.GroupID) int64 { return size }, []Calls{{All: 1000}, {All: 1000}}, time.Second
	return f
}

// movingAfter lets all moves end some times, and returns how many run then.
func (f *fleet) movingAfter(rounds int) int {
	for range rounds {
		f.settle()
		for range startShare + 2 {
			f.after(20 * time.Millisecond)
			f.do()
		}
	}
	return f.moving()
}

func TestHazard200_GroupsMoveInBulkByTheirBytes(t *testing.T) {
	integration.Only(t)
	for size, want := range map[int64]int{100: 4 + 1024, 16*placeBytes - 1: 4 + 64, 1 << 30: 4, -1: 4} {
		f := drainOf(t, size)
		if got := f.movingAfter(12); got != want {
			t.Errorf("%d groups of %d bytes move, want %d", got, size, want)
		}
	}
}

func TestHazard200_MovesYieldToCalls(t *testing.T) {
	for name, calls := range map[string][]Calls{
		"on all nodes": {{1000, 30}, {1000, 30}}, "on one of many": {{100, 30}, {100_000, 0}},
	} {
		f := drainOf(t, 100)
		fast := f.movingAfter(4)
		f.calls = calls
		if slow := f.movingAfter(50); fast < 40 || slow != 5 {
			t.Errorf("%d groups move while calls are fast, and %d while they are slow %s", fast, slow, name)
		}
	}
}

func TestHazard200_MovesThatDoNotEndGetNoCompany(t *testing.T) {
	f := drainOf(t, 100)
	for range 30 {
		f.after(100 * time.Millisecond)
		f.do()
	}
	if got, bulk := f.moving(), f.do().Report.InBulk; got != 4+firstPlaces || !bulk {
		t.Errorf("%d groups move; in bulk: %v", got, bulk)
	}
}

func TestHazard200_LimitsOfOperatorsBindSmallGroups(t *testing.T) {
	f := drainOf(t, 100)
	if f.movingAfter(10); f.do().Report.TransfersAtNode < 2 {
		t.Error("leaderships are transferred one by one")
	}
	f.set("moves", "7")
	f.set("transfers", "4")
	if got, r := f.movingAfter(1), f.do().Report; got != 7 || r.MoveLimit != 7 || r.TransfersAtNode != 1 || r.InBulk {
		t.Errorf("%d groups move, of at most %d, and a node transfers %d at a time", got, r.MoveLimit, r.TransfersAtNode)
	}
}

// Between two plans, the report counts down what has begun.
func TestTheQueueShrinksWhileAPlanIsContinued(t *testing.T) {
	f := drainOf(t, 100)
	f.movingAfter(5)
	r := f.decide().Report
	if queued := r.Queue[placement.Drain]; queued != f.loads()[1] || queued > 6950 || r.Held[HeldMoveLimit] > queued {
		t.Errorf("%d groups have not begun; the queue is %v, held are %v", f.loads()[1], r.Queue, r.Held)
	}
}

// A pause of the garbage collector makes many calls slow at once, and does not depend on the moves.
func TestABurstOfSlowCallsIsPaidFromTheBudget(t *testing.T) {
	p, now := pace{places: 512}, time.Unix(1000, 0)
	views := func(count int, slow float64) {
		for range count {
			now, p.ended = now.Add(100*time.Millisecond), 8
			p.adapt(slow, now)
		}
	}
	views(budgetViews, 0)
	before := p.places
	if views(1, budgetViews); before <= 512 || before > 512+2*budgetViews || p.places != before {
		t.Fatalf("%.0f places before a burst, and %.0f after it", before, p.places)
	}
	if views(3, budgetViews); p.places != before*shrinkage {
		t.Fatalf("%.0f of %.0f places are left just after the budget was used up", p.places, before)
	}
	if views(budgetViews-1, 0); p.places != before*shrinkage {
		t.Errorf("the places have grown to %.0f while the budget is overdrawn", p.places)
	}
}

func TestMovesDoNotAllBeginAtOnce(t *testing.T) {
	f := drainOf(t, 100)
	moving := f.movingAfter(6)
	f.settle()
	if begun := len(f.do().Targets); begun < firstPlaces || begun > 4+maxPlaces/startShare || moving < 2*begun {
		t.Errorf("%d moves begin at once, after %d have ended", begun, moving)
	}
}

func TestRepairsKeepSomePlacesWhileCallsAreSlow(t *testing.T) {
	for kind, want := range map[placement.Kind]float64{placement.Repair: firstPlaces, placement.Damaged: firstPlaces, placement.Drain: 1, placement.Balance: 1} {
		g := &catalog.Group{Membership: &catalog.Membership{Progress: &catalog.Progress{Cause: placement.Cause{Kind: kind}}}}
		if got := leastPlaces(&tracker{moving: map[ident.GroupID]*catalog.Group{7: g}}); got != want {
			t.Errorf("%s keeps %.0f places", kind, got)
		}
	}
}

// lumpsOf lets the moves of a fleet end after the next decision, for some time. It returns how many began, and in how many decisions.
func (f *fleet) lumpsOf(d time.Duration) (groups, lumps int) {
	var before []catalog.Target
	defer f.settle()
	for range d / (20 * time.Millisecond) {
		f.after(20 * time.Millisecond)
		begun := f.do().Targets
		if groups += len(begun); len(begun) > 0 {
			lumps++
		}
		for _, target := range before {
			g, _ := f.c.GroupByID(target.Group)
			f.apply(&catalog.Report{Group: g.ID, Index: g.ConfiguredIndex + 1, Epoch: g.Epoch, Members: g.Target})
		}
		before = begun
	}
	return groups, lumps
}

func TestHazard200_BatchesBeginInLumpsAndYieldToCalls(t *testing.T) {
	integration.Only(t)
	const pauses = int(time.Second / lumpPause)
	for _, c := range []struct {
		name        string
		repair      bool
		slow        int // of 1,000 calls
		least, most int // groups in the second second
	}{
		{"a drain while calls are fast", false, 0, 1500, 4000},
		{"a drain while some calls are slow", false, 50, 50, 500},
		{"a repair while some calls are slow", true, 50, pauses * lumpGroups, (pauses + 1) * lumpGroups},
		{"a repair while most calls are slow", true, 600, pauses * lumpGroups / 4, (pauses + 1) * lumpGroups / 4},
	} {
		f := drainOf(t, InBatch)
		if f.calls = []Calls{{1000, c.slow}}; c.repair {
			f.apply(&catalog.SetNodeState{ID: 1, To: placement.Dead})
			f.set("safety_hold_percent", "100")
			f.silence(1)
		}
		f.lumpsOf(time.Second)
		if groups, lumps := f.lumpsOf(time.Second); groups < c.least || groups > c.most || lumps > max(pauses+1, groups/lumpGroups) {
			t.Errorf("%s: %d groups begin in %d lumps", c.name, groups, lumps)
		}
	}
}

func TestHazard200_BatchesKeepToTheLimits(t *testing.T) {
	f := drainOf(t, InBatch)
	for range 30 {
		f.after(100 * time.Millisecond)
		f.do()
	}
	if got, bulk := f.moving(), f.do().Report.InBulk; got != 4+2*lumpGroups || !bulk {
		t.Errorf("%d groups move while none ends; in bulk: %v", got, bulk)
	}
	if f.set("moves", "7"); f.movingAfter(1) != 7 {
		t.Errorf("%d groups move, and an operator allows 7", f.moving())
	}
}
