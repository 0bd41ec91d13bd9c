package placement

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Few groups move at a time, so a plan begins with those that the next failure would hurt most. The others wait, such
// as groups that keep their majority without a node that is drained.
func TestHazard117_GroupsThatTheNextFailureWouldStopMoveFirst(t *testing.T) {
	in := Input{Nodes: setState(setState(fleetOf(4, 4, 4), 1, Draining), 2, Dead)}
	for _, i := range []int{1, 5, 9} {
		in.Nodes[i].Labels = "disk=ssd"
	}
	var want, got []string
	for _, g := range []Group{
		{Name: "one copy, three are wanted", Replicas: 3, Members: []ident.NodeID{5}},
		{Name: "the only copy is on the drained node", Replicas: 1, Members: []ident.NodeID{1}},
		{Name: "one of three nodes is dead", Replicas: 3, Members: []ident.NodeID{2, 5, 9}},
		{Name: "two members, three are wanted", Replicas: 3, Members: []ident.NodeID{5, 9}},
		{Name: "one of five nodes is dead", Replicas: 5, Members: []ident.NodeID{2, 5, 6, 9, 10}},
		{Name: "one of three nodes is drained", Replicas: 3, Members: []ident.NodeID{1, 5, 9}},
		{Name: "four members, five are wanted", Replicas: 5, Members: []ident.NodeID{3, 5, 6, 9}},
		{Name: "two members, one is wanted", Replicas: 1, Members: []ident.NodeID{5, 9}},
		{Name: "no other node can replace the dead leader", Replicas: 3, Members: []ident.NodeID{2, 6, 10}, Leader: 2, Require: "disk=ssd"},
	} {
		g.ID = ident.GroupID(len(in.Groups) + 2)
		in.Groups, want = append(in.Groups, g), append(want, g.Name)
	}
	for _, target := range in.Plan().Targets {
		got = append(got, in.Groups[target.Group-2].Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the order is %q, want %q", got, want)
	}
}
