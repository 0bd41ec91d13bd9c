package placement

import (
	"slices"
	"testing"
)

func TestGroupsAreOnlyWhereTheirTypeIsKnown(t *testing.T) {
	in := Input{Nodes: fleetOf(2, 2, 2), Groups: newGroups(60, 3)}
	for i := range in.Groups {
		in.Groups[i].Type = []string{"old", "new"}[i%2]
	}
	know := func(nodes int) { // the last node publishes nothing
		in.Nodes = slices.Clone(in.Nodes)
		for i := range in.Nodes[:5] {
			if in.Nodes[i].Types = KnownTypesOf("old", "newer"); i < nodes {
				in.Nodes[i].Types = KnownTypesOf("old", "new")
			}
		}
	}
	check := func(when string, members int) {
		t.Helper()
		in = planned(in)
		for _, g := range in.Groups {
			if g.Type == "new" && len(g.Members) != members {
				t.Fatalf("%s: %s is on %v", when, g.Name, g.Members)
			}
			for _, id := range g.Members {
				if !in.Nodes[id-1].Types.Has(g.Type) {
					t.Fatalf("%s: %s of type %s is on node %d", when, g.Name, g.Type, id)
				}
			}
		}
	}
	know(1)
	check("two nodes can", 2)
	want := Problem{Kind: TooFewNodes, Type: "new", Groups: 30, Load: Load{Have: 2, Quota: 3}}
	if problems := in.Plan().Problems; !slices.Contains(problems, want) {
		t.Errorf("problems %+v, want %+v", problems, want)
	}
	know(5)
	check("all can", 3)
	know(3)
	check("two are rolled back", 3)
	in.Nodes = setState(in.Nodes, 1, Dead)
	check("a node is dead", 3)

	know(0) // members stay if no other node can take them
	for _, g := range planned(in).Groups {
		if len(g.Members) != 3 {
			t.Fatalf("all are rolled back: %s is on %v", g.Name, g.Members)
		}
	}
}
