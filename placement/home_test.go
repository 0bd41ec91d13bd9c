package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func nodeOf(in Input, id ident.NodeID) Node {
	return in.Nodes[slices.IndexFunc(in.Nodes, func(n Node) bool { return n.ID == id })]
}

// ledAtHome checks that each group is led at home, and that nothing is left to do. It returns the number of leaders of each node.
func ledAtHome(t *testing.T, in Input) map[ident.NodeID]int {
	t.Helper()
	leaders := make(map[ident.NodeID]int)
	for _, g := range in.Groups {
		if leaders[g.Leader]++; g.Home != "" && nodeOf(in, g.Leader).Zone != g.Home {
			t.Fatalf("%s has its home in %s, and is led by %+v", g.Name, g.Home, nodeOf(in, g.Leader))
		}
	}
	if again := plan(in); len(again.Targets) > 0 {
		t.Fatalf("the next plan changes %d groups, first %+v", len(again.Targets), again.Targets[0])
	}
	return leaders
}

// The callers of all groups with a member on one node move to its zone.
func TestHazard380_AZoneSharesItsLeaders(t *testing.T) {
	in := planned(Input{Nodes: fleetOf(2, 2, 2), Groups: newGroups(300, 3)})
	first := in.Nodes[0]
	for i := range in.Groups {
		if in.Groups[i].Home = in.Nodes[5].Zone; slices.Contains(in.Groups[i].Members, first.ID) {
			in.Groups[i].Home = first.Zone
		}
	}
	after := planned(in)
	leaders, members := ledAtHome(t, after), membersOf(after)
	for _, n := range in.Nodes {
		if n.Zone == first.Zone && (leaders[n.ID] < 65 || leaders[n.ID] > 85) || members[n.ID] < 142 || members[n.ID] > 158 {
			t.Errorf("node %s in %s has %d leaders and %d members", n.ID, n.Zone, leaders[n.ID], members[n.ID])
		}
	}
}

func TestPlansWithHomesEnd(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		sizes := make([]int, 1+r.IntN(5))
		for i := range sizes {
			sizes[i] = 1 + r.IntN(4)
		}
		in := Input{Nodes: fleetOf(sizes...), Groups: newGroups(1+r.IntN(150), 1+2*r.IntN(3))}
		for i := range in.Nodes {
			in.Nodes[i].Weight = 1 + r.IntN(2)
		}
		in = planned(in)
		for i := range in.Groups {
			if r.IntN(4) > 0 {
				in.Groups[i].Home = in.Nodes[r.IntN(1+r.IntN(len(in.Nodes)))].Zone
			}
		}
		ledAtHome(t, planned(in))
	}
}

func TestAHomeComesLast(t *testing.T) {
	nodes := fleetOf(1, 1, 1, 1)
	home, other := nodes[0], nodes[1]
	for name, change := range map[string]func(*Input){
		"a preference":    func(in *Input) { in.Groups[0].PreferLeader = label(ZoneLabel, other.Zone) },
		"required labels": func(in *Input) { in.Groups[0].Require = label(ZoneLabel, other.Zone) },
		"a drain":         func(in *Input) { in.Nodes[0].State = Draining },
		"a dead node":     func(in *Input) { in.Nodes[0].State = Dead },
	} {
		in := Input{Nodes: slices.Clone(nodes), Groups: newGroups(1, 3)}
		if name == "required labels" {
			in.Groups[0].Replicas = 1
		}
		in.Groups[0].Home = home.Zone
		in = planned(in)
		ledAtHome(t, in)
		change(&in)
		if g := planned(in).Groups[0]; g.Leader == home.ID || g.Leader == 0 {
			t.Errorf("despite %s, the leader is on node %s", name, g.Leader)
		}
	}
}

func TestNewGroupsShareTheirHome(t *testing.T) {
	in := Input{Nodes: fleetOf(2, 2, 2)}
	census := Census{Groups: make(map[Shape]int), Members: make(map[ident.NodeID]int), Leaders: make(map[ident.NodeID]int)}
	for i, g := range newGroups(200, 3) {
		g.Home = in.Nodes[i%2*5].Zone
		target, _ := Place(in.Nodes, census, g, Policy{})
		g.Members, g.Leader = target.Members, target.Leader
		in.Groups = append(in.Groups, g)
		census.Groups[Shape{Replicas: 3}]++
		census.Leaders[g.Leader]++
		for _, id := range g.Members {
			census.Members[id]++
		}
	}
	for id, leaders := range ledAtHome(t, in) {
		if leaders != 50 {
			t.Errorf("node %s leads %d groups", id, leaders)
		}
	}
}
