package planner

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/placement"
)

func TestRepairsAloneReplaceOnlyTheDeadMembers(t *testing.T) {
	c := catalog.New()
	apply := func(command catalog.Command) {
		b, _ := catalog.Encode(command) // Apply then fails too
		if _, err := c.Apply(1, 1, b); err != nil {
			t.Fatal(err)
		}
	}
	plan := func() *placement.Part {
		d := &HolderOf(c, Defaults(), time.Unix(1000, 0), func(ident.NodeID) bool { return true }).d
		return d.planRepairs(placement.Input{Nodes: d.plannedNodes()})
	}
	for id := range ident.NodeID(12) {
		apply(&catalog.RegisterNode{ID: id + 1, Name: id.String(), Zone: (id / 4).String(), Weight: 1})
		apply(&catalog.SetNodeState{ID: id + 1, To: placement.Active})
	}
	for i := range ident.NodeID(640) {
		members := []ident.NodeID{1 + i%4, 5 + i/4%4, 9 + i/16%4}
		apply(&catalog.AddGroup{Name: i.String(), Type: "t", Replicas: 3, Members: members, Preferred: members[i%3]})
	}
	if plan() != nil {
		t.Fatal("a healthy fleet gets no plan of all groups")
	}
	apply(&catalog.SetNodeState{ID: 1, To: placement.Dead})
	apply(&catalog.SetNodeState{ID: 5, To: placement.Dead})
	p, received := plan(), make(map[ident.NodeID]int)
	if len(p.Targets) != 240 || len(p.Problems) != 40 {
		t.Fatalf("%d groups are repaired and %d are lost, want 240 and 40", len(p.Targets), len(p.Problems))
	}
	for _, target := range p.Targets {
		g, _ := c.GroupByID(target.Group)
		added := slices.DeleteFunc(slices.Clone(target.Members), g.HostedBy)
		received[target.Cause.To]++
		if from := target.Cause.From; len(added) != 1 || from != 1 && from != 5 || (added[0]-1)/4 != (from-1)/4 {
			t.Fatalf("a group on %v gets %+v", g.TargetNodes(), target)
		}
	}
	if counts := slices.Collect(maps.Values(received)); len(counts) != 6 || slices.Max(counts) > 60 {
		t.Errorf("the new members are not spread over the other nodes of their zones: %v", received)
	}
}

func TestALongPlanGivesWayToTheLossOfANode(t *testing.T) {
	integration.Only(t)
	c, began := catalog.New(), time.Unix(1000, 0)
	apply := func(command catalog.Command) {
		b, _ := catalog.Encode(command) // Apply then fails too
		if _, err := c.Apply(1, began.UnixNano(), b); err != nil {
			t.Fatal(err)
		}
	}
	hearing := make(map[ident.NodeID]Hearing)
	for id := range ident.NodeID(4) {
		apply(&catalog.RegisterNode{ID: id + 1, Name: id.String(), Weight: 1})
		apply(&catalog.SetNodeState{ID: id + 1, To: placement.Active})
		hearing[id+1] = Hearing{Alive: id != 0, Since: began}
	}
	apply(&catalog.SetNodeState{ID: 1, To: placement.Suspect})
	for i := range ident.NodeID(planned + 1000) {
		members := []ident.NodeID{1 + i%4, 1 + (i+1)%4, 1 + (i+2)%4}
		apply(&catalog.AddGroup{Name: i.String(), Type: "t", Replicas: 3, Members: members, Preferred: members[0]})
	}
	v := View{Now: began, Real: began, Catalog: c, Limits: Defaults(), Hearing: hearing}
	due := began.Add(v.Limits.PurgeAfter)
	var p Planner
	for _, now := range []time.Time{due.Add(-time.Second), due.Add(lossDecidedWithin), due} {
		p, v.Clock = Planner{}, func() time.Time { return now }
		p.Decide(v)
		if interrupted := p.tracker.plan == nil; interrupted != now.Equal(due) {
			t.Fatalf("%v after the node was due, the plan is interrupted: %v", now.Sub(due), interrupted)
		}
	}
	apply(&catalog.SetNodeState{ID: 1, To: placement.Dead})
	v.Now, v.Took = due, time.Minute
	if d := p.Decide(v); len(d.Targets) == 0 || d.Targets[0].Cause.Kind != placement.Repair {
		t.Errorf("the next decision repairs nothing: %+v", d.Report)
	}
}
