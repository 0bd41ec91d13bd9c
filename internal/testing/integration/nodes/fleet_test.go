package nodes_test

import (
	"fmt"
	"testing"
)

func TestOneNode(t *testing.T) {
	n := startFleet(t, 1, 1)[0]
	if err := n.AddConsensusGroup(t.Context(), "orders", 1, counterType); err != nil {
		t.Fatal(err)
	}
	for want := int64(1); want <= 3; want++ {
		if got, err := add.Call(t.Context(), n, "orders", 1); err != nil || got != want {
			t.Fatalf("add: %d, %v; want %d", got, err, want)
		}
	}
	if got, err := get.Call(t.Context(), n, "orders"); err != nil || got != 3 {
		t.Fatalf("get: %d, %v", got, err)
	}
}

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 3, 3)
	for i := range 10 {
		if err := nodes[i%3].AddConsensusGroup(t.Context(), fmt.Sprintf("g%d", i), 3, counterType); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 10 {
		for k, n := range nodes {
			if got, err := add.Call(t.Context(), n, fmt.Sprintf("g%d", i), 1); err != nil || got != int64(k+1) {
				t.Fatalf("group %d through node %s: %d, %v", i, n.Name(), got, err)
			}
		}
	}
	s, err := nodes[1].Status(t.Context())
	if err != nil || s.Groups != 10 || len(s.Nodes) != 3 || s.GroupsWithoutLeader != 0 {
		t.Fatalf("status: %+v, %v", s, err)
	}
}
