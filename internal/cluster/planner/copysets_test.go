package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// A plan ends only some partnerships, and a slow plan puts off the next one.
func TestTheFleetIsNotBalancedBetweenTwoPlansForCopysets(t *testing.T) {
	f := newFleet(t, 16, 1, 100)
	f.limits.Partners, f.took = 3, time.Second
	end := f.now.Add(time.Hour)
	for moved := false; ; f.after(100 * time.Millisecond) {
		d := f.do()
		f.settle()
		moved = moved || len(d.Targets) > 0
		if moved && d.Report.Left == 0 {
			break
		}
		if f.now.After(end) {
			t.Fatalf("the moves do not begin or do not end: %+v", d.Report)
		}
	}
	if f.planner.tracker.stale {
		t.Error("the report has no moves left, but the planner has not looked at the result of its last plan")
	}
}

func TestCopysetsContinueWhenACooldownEnds(t *testing.T) {
	f := newFleet(t, 16, 1, 100)
	for _, g := range f.c.Groups("", 0) {
		members := g.TargetNodes()
		other := members[(slices.Index(members, g.Preferred)+1)%len(members)]
		change := catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Members: members, Preferred: other}
		change.Cooldown = int64(time.Hour)
		f.apply(&catalog.SetTargets{Targets: []catalog.Target{change}, Now: f.now.UnixNano()})
	}
	f.limits.Partners = 3
	f.finish() // this takes about half an hour
	d := f.do()
	if until := d.Report.CooldownUntil; until.IsZero() || d.Next.IsZero() || d.Next.After(until) {
		t.Fatalf("the cooldown lasts until %v, and the next decision is at %v", until, d.Next)
	}
	f.now = d.Report.CooldownUntil
	if queue := f.do().Report.Queue; queue[placement.Copyset] == 0 {
		t.Errorf("after the cooldown, the queue is %v", queue)
	}
}
