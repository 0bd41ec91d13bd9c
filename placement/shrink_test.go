package placement

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestAGroupThatShrinksOntoOtherLabelsGivesUpASuspectNode(t *testing.T) {
	ssd := LabelsOf(map[string]string{"disk": "ssd"})
	nodes := fleetOf(2, 2, 2)
	nodes[0].Labels, nodes[0].State, nodes[3].Labels = ssd, Suspect, ssd
	g := Group{ID: 2, Name: "g", Replicas: 2, Require: ssd, Members: []ident.NodeID{1, 3, 5}, Leader: 3}
	in := Input{Nodes: nodes, Groups: []Group{g}}
	plan := in.Plan()
	if len(plan.Targets) != 1 {
		t.Fatalf("the plan is %+v", plan)
	}
	members := plan.Targets[0].Members
	if len(members) != 2 || slices.Contains(members, 1) || !slices.Contains(members, 4) {
		t.Errorf("the group gets nodes %v, want node 4 and one of its healthy nodes", members)
	}
}
