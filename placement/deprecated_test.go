package placement

import (
	"slices"
	"testing"
)

func TestNamesOfRelease1(t *testing.T) {
	nodes := []Node{{ID: 1, State: Active}, {ID: 2, State: Active}}
	plan := Plan(Input{Nodes: nodes, Groups: []Group{{ID: 7, Name: "g", Replicas: 3}}})
	if len(plan.Targets) != 1 || !slices.ContainsFunc(plan.Problems, func(p Problem) bool { return p.Kind == FewNodes }) {
		t.Errorf("three members on two nodes: %+v", plan)
	}
	if voters := CatalogueVoters(nodes, nil); len(voters) != 1 {
		t.Errorf("two nodes have the voters %v", voters)
	}
	for s := State(0); s.Valid(); s++ {
		if got, err := ParseState(s.String()); got != s || err != nil {
			t.Errorf("%s is read as %s: %v", s, got, err)
		}
	}
	if _, err := ParseState("gone"); err == nil {
		t.Error("gone is a state")
	}
}
