package placement

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func emptyCensus() Census {
	return Census{Groups: make(map[Shape]int), Members: make(map[ident.NodeID]int), Leaders: make(map[ident.NodeID]int)}
}

func (c Census) count(g Group) {
	c.Groups[Shape{g.Replicas, g.Require}]++
	for _, id := range g.Members {
		c.Members[id]++
	}
	c.Leaders[g.Leader]++
}

func TestPlaceNeedsANode(t *testing.T) {
	if target, ok := Place(setState(fleetOf(1), 1, Joining), Census{}, Group{Name: "g", Replicas: 3}, Policy{}); ok {
		t.Fatalf("%+v", target)
	}
	target, ok := Place(fleetOf(1), Census{}, Group{Name: "g", Replicas: 3}, Policy{})
	if !ok || len(target.Members) != 1 || target.Leader != 1 || target.Cause.Kind != Create {
		t.Fatalf("%+v, %t", target, ok)
	}
}

// Place puts the first group of a fleet on the same nodes as Plan.
func TestPropertyPlaceIsPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawNodes(t)
		g := Group{ID: 2, Name: rapid.String().Draw(t, "name"), Replicas: rapid.IntRange(1, 5).Draw(t, "replicas"), Require: drawLabels(t, "require"), PreferLeader: drawLabels(t, "prefer leader")}
		target, ok := Place(nodes, Census{}, g, Policy{})
		in := Input{Nodes: nodes, Groups: []Group{g}}
		if !ok {
			if r := in.Plan(); len(r.Targets) != 0 {
				t.Fatalf("not placed, but planned %+v", r)
			}
			return
		}
		in.Groups[0].Members, in.Groups[0].Leader = target.Members, target.Leader
		for _, further := range in.Plan().Targets {
			if further.Cause.Kind != Balance && further.Cause.Kind != Lead {
				t.Fatalf("placed %+v, then planned %+v", target, further)
			}
		}
	})
}

// Groups that were placed one after another hardly have to move afterwards.
func TestPropertyPlacedStays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		perZone := rapid.IntRange(1, 6).Draw(t, "nodes a zone")
		nodes := fleetOf(perZone, perZone, perZone)
		if rapid.Bool().Draw(t, "weights") {
			for i := range nodes {
				nodes[i].Weight = 1 + i%perZone%2
			}
		}
		in, census := Input{Nodes: nodes}, emptyCensus()
		for _, g := range newGroups(rapid.IntRange(1, 150).Draw(t, "groups"), 3) {
			target, ok := Place(nodes, census, g, Policy{})
			if !ok {
				t.Fatal("not placed")
			}
			g.Members, g.Leader = target.Members, target.Leader
			census.count(g)
			in.Groups = append(in.Groups, g)
		}
		if r := in.Plan(); len(r.Targets) > len(nodes)/2+len(in.Groups)/20 {
			t.Fatalf("%d of %d groups move after they were placed: %+v", len(r.Targets), len(in.Groups), r.Targets)
		}
	})
}

func TestAnEmptyNodeLeadsItsShareOfNewGroups(t *testing.T) {
	for _, nodes := range [][]Node{fleetOf(1, 1, 1), fleetOf(4, 4, 4)} {
		const old, fresh = 1200, 90
		census := emptyCensus()
		for i, g := range newGroups(old+fresh, 3) {
			present := nodes
			if i < old {
				present = nodes[1:]
			}
			target, _ := Place(present, census, g, Policy{})
			g.Members, g.Leader = target.Members, target.Leader
			census.count(g)
		}
		if led := census.Leaders[nodes[0].ID]; led == 0 || led > fresh/2 {
			t.Errorf("the empty one of %d nodes leads %d of %d new groups", len(nodes), led, fresh)
		}
	}
}

func BenchmarkPlace(b *testing.B) {
	nodes, census := fleetOf(25, 25, 25, 25), emptyCensus()
	in := planned(Input{Nodes: nodes, Groups: newGroups(10_000, 3)})
	for _, g := range in.Groups {
		census.count(g)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, ok := Place(nodes, census, Group{Name: "new", Replicas: 3}, Policy{}); !ok {
			b.Fatal("not placed")
		}
	}
}
