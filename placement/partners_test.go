package placement

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	partnersWanted = 6
	partnersLimit  = 10
)

func withPartners(nodes []Node, groups []Group) Input {
	slices.SortFunc(groups, func(a, b Group) int { return compareGroups(&group{Group: a}, &group{Group: b}) })
	return Input{Nodes: nodes, Groups: groups, Policy: Policy{Partners: partnersWanted}}
}

// converge carries out plans of at most limit groups until nothing changes, and counts the new members by cause.
func converge(t rapid.TB, in Input, limit int) (Input, map[Kind]int) {
	t.Helper()
	moved := make(map[Kind]int)
	for range 40 {
		plan := PlanPart(in.Nodes, slices.Values(in.Groups), in.Policy, limit, neverWaits).Result
		if len(plan.Targets) == 0 {
			return in, moved
		}
		before := make(map[ident.GroupID][]ident.NodeID)
		for _, g := range in.Groups {
			before[g.ID] = g.Members
		}
		for _, target := range plan.Targets {
			if target.Cause.Kind != Lead {
				moved[target.Cause.Kind] += len(difference(target.Members, before[target.Group]))
			}
		}
		in = carryOut(in, plan)
	}
	t.Fatalf("the plans never end: %v", moved)
	return in, nil
}

func expectCopysets(t *testing.T, in Input, most float64) {
	t.Helper()
	skew := in.Skew()
	if got := skew.Exposure.MeanPartners; got > most || got < partnersWanted-1 {
		t.Errorf("a node has %.1f partners on average, want %d to %v", got, partnersWanted-1, most)
	}
	if skew.TooFewZones+skew.BelowReplicas > 0 {
		t.Errorf("%d groups are in too few zones, and %d lack members", skew.TooFewZones, skew.BelowReplicas)
	}
	for _, p := range in.Plan().Problems {
		if p.Kind != ZoneOverloaded {
			t.Errorf("a problem remains: %+v", p)
		}
	}
}

func TestCopysetsKeepTheBounds(t *testing.T) {
	weighted := fleetOf(10, 10, 10)
	for i := range weighted {
		weighted[i].Weight = 1 + i%3
	}
	labeled, demanding := fleetOf(10, 10, 10), newGroups(900, 3)
	for i := range 15 {
		labeled[2*i].Labels = LabelsOf(map[string]string{"disk": "ssd"})
	}
	for i := range 200 {
		demanding[i].Require = labeled[0].Labels
	}
	for name, c := range map[string]struct {
		in   Input
		most float64
	}{
		"three zones":   {withPartners(fleetOf(10, 10, 10), newGroups(900, 3)), 7},
		"one zone":      {withPartners(fleetOf(30), newGroups(900, 3)), 7},
		"uneven zones":  {withPartners(fleetOf(5, 10, 15), newGroups(900, 3)), 9},
		"weights":       {withPartners(weighted, newGroups(900, 3)), 9},
		"labels":        {withPartners(labeled, demanding), 9},
		"five replicas": {withPartners(fleetOf(12, 12, 12), newGroups(600, 5)), 16},
	} {
		t.Run(name, func(t *testing.T) {
			in, _ := converge(t, c.in, 1000)
			expectCopysets(t, in, c.most)

			const joins = 99
			in.Nodes = append(slices.Clone(in.Nodes), Node{ID: joins, Zone: "z0", State: Active})
			in, moved := converge(t, in, 1000)
			expectCopysets(t, in, c.most+1)
			if all, least := moved[Balance]+moved[Copyset], membersOf(in)[joins]; all > 2*least {
				t.Errorf("a join moves %v members, where %d would do", moved, least)
			}
		})
	}
}

func TestPlaceKeepsToCopysets(t *testing.T) {
	in := withPartners(fleetOf(10, 10, 10), newGroups(600, 3))
	census := Census{
		Groups: make(map[Shape]int), Members: make(map[ident.NodeID]int), Leaders: make(map[ident.NodeID]int),
		Sharing: new(Sharing),
	}
	for i := range in.Groups {
		target, _ := Place(in.Nodes, census, in.Groups[i], in.Policy)
		in.Groups[i].Members, in.Groups[i].Leader = target.Members, target.Leader
		census.Groups[Shape{Replicas: 3}]++
		census.Leaders[target.Leader]++
		census.Sharing.Add(target.Members, 1)
		for _, id := range target.Members {
			census.Members[id]++
		}
	}
	expectCopysets(t, in, 8)
	if _, moved := converge(t, in, 1000); moved[Balance]+moved[Copyset] > 18 {
		t.Errorf("afterward, %v of 1,800 members move", moved)
	}
}

func TestPlaceKeepsToCopysetsIfFewNodesQualify(t *testing.T) {
	nodes := fleetOf(3, 3, 3)
	census := Census{Members: make(map[ident.NodeID]int), Sharing: new(Sharing)}
	for i := range 3 { // each node has two partners among those that qualify, and six others
		members := []ident.NodeID{nodes[i].ID, nodes[i+3].ID, nodes[i+6].ID}
		census.Sharing.Add(members, 1)
		for _, id := range members {
			for k := range ident.NodeID(3) {
				census.Sharing.Add([]ident.NodeID{id, 1000 + 2*k, 1001 + 2*k}, 1)
				census.Members[1000+2*k], census.Members[1001+2*k] = 9, 9
			}
			census.Members[id] = 4
		}
	}
	census.Groups = map[Shape]int{{Replicas: 3}: 30}
	pairs := len(census.Sharing.pairs)
	for _, g := range newGroups(20, 3) {
		target, _ := Place(nodes, census, g, Policy{Partners: partnersWanted})
		census.Sharing.Add(target.Members, 1)
	}
	if added := len(census.Sharing.pairs) - pairs; added > 0 {
		t.Errorf("%d pairs of nodes have become partners", added)
	}
}

// The planner begins only a few moves of each plan, so no partnership ends in one step.
func TestCopysetsConvergeAFewMovesAtATime(t *testing.T) {
	in := withPartners(fleetOf(6, 6, 6), newGroups(300, 3))
	in.Policy.Partners = 0
	in = planned(in)
	in.Policy.Partners = 4
	moves := 0
	for plan := in.Plan(); len(plan.Targets) > 0; plan = in.Plan() {
		plan.Targets = plan.Targets[:min(len(plan.Targets), 9)]
		in = carryOut(in, plan)
		if moves += len(plan.Targets); moves > 2*len(in.Groups) {
			t.Fatalf("the plans go on after %d moves", moves)
		}
	}
	if partners := in.Skew().Exposure.MeanPartners; partners > 7 {
		t.Errorf("a node has %.1f partners on average after %d moves", partners, moves)
	}
}

// Other moves would wait for the stabilization window, so the fleet would be balanced much later than without copysets.
func TestARepairAmongPartnersNeedsNoOtherMoves(t *testing.T) {
	start := planned(withPartners(fleetOf(8, 8, 8), newGroups(1200, 3)))
	for _, lost := range []ident.NodeID{1, 12, 24} {
		in := start
		in.Nodes = setState(in.Nodes, lost, Dead)
		in, moved := converge(t, in, 2000)
		if want := map[Kind]int{Repair: membersOf(start)[lost]}; !reflect.DeepEqual(moved, want) {
			t.Errorf("the loss of node %d moves %v, want %v", lost, moved, want)
		}
		expectCopysets(t, in, 8)
	}
}

func TestHazard450_AFleetWithTooManyPartnersConverges(t *testing.T) {
	for _, limit := range []int{1000, 200} {
		in := withPartners(fleetOf(8, 8, 8), newGroups(600, 3))
		in.Policy.Partners = 0
		in = planned(in)
		in.Policy.Partners = partnersWanted
		in, moved := converge(t, in, limit)
		expectCopysets(t, in, partnersLimit)
		if len(moved) != 1 || moved[Copyset] == 0 {
			t.Errorf("plans of %d groups move %v, want only the cause %v", limit, moved, Copyset)
		}
	}
}

func TestPartnershipsThatCannotEndDoNotBlockOthers(t *testing.T) {
	// Two sets of nodes share no group. The first has more partners, but none of its groups may move.
	nodes, groups := fleetOf(14, 14, 14), newGroups(1050, 3)
	var sets [2]Input
	for i, n := range nodes {
		set := &sets[oneIf(i%14 >= 8)]
		set.Nodes = append(set.Nodes, n)
	}
	sets[0].Groups, sets[1].Groups = groups[:600], groups[600:]
	fixed, free := planned(sets[0]).Groups, planned(sets[1]).Groups
	for i := range fixed {
		fixed[i].InCooldown = true
	}
	in := withPartners(nodes, slices.Concat(fixed, free))
	plan := PlanPart(in.Nodes, slices.Values(in.Groups), in.Policy, 200, neverWaits)
	if !slices.ContainsFunc(plan.Targets, func(t Target) bool { return t.Cause.Kind == Copyset }) {
		t.Errorf("no partnership ends in the plan %+v", plan.Targets)
	}
}

func TestAGrowingFleetGetsCopysets(t *testing.T) {
	in := planned(withPartners(fleetOf(1, 1, 1), newGroups(600, 3)))
	for i := 3; i < 27; i++ {
		in.Nodes = append(in.Nodes, Node{ID: ident.NodeID(i + 1), Zone: fmt.Sprint("z", i%3), State: Active})
		in, _ = converge(t, in, 1000)
	}
	expectCopysets(t, in, partnersLimit)
}

func TestASubsetIsRepairedAmongPartners(t *testing.T) {
	in := planned(withPartners(fleetOf(10, 10, 10), newGroups(600, 3)))
	var all Sharing
	for _, g := range in.Groups {
		all.Add(g.Members, 1)
	}
	added := func(known *Sharing) (pairs int) {
		for _, g := range in.Groups[:50] {
			nodes := setState(in.Nodes, g.Members[0], Dead)
			target := PlanSubset(nodes, slices.Values([]Group{g}), known, in.Policy, 1, neverWaits).Targets[0]
			for _, stays := range g.Members[1:] {
				pairs += oneIf(all.pairs[pairOf(stays, target.Cause.To)].groups == 0)
			}
		}
		return pairs
	}
	if informed, blind := added(&all), added(nil); 3*informed > 2*blind {
		t.Errorf("the repairs add %d pairs of partners, and %d if they do not know the other groups", informed, blind)
	}
}

func TestPropertySmallFleetsIgnorePartners(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		in.Nodes = in.Nodes[:min(len(in.Nodes), smallFleet)]
		want := in.Plan()
		in.Policy.Partners = 2
		if got := in.Plan(); !reflect.DeepEqual(got, want) {
			t.Fatalf("the plan is %+v, and without the policy %+v", got, want)
		}
	})
}

func TestPropertyCopysetsComeLast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		for i := range smallFleet + 1 {
			in.Nodes = append(in.Nodes, Node{ID: ident.NodeID(100 + i), Zone: fmt.Sprint("z", 1+i%3), State: Active})
		}
		plain, _ := converge(t, in, 100)
		in.Policy.Partners = rapid.IntRange(1, 6).Draw(t, "partners")
		reversed := Input{Nodes: slices.Clone(in.Nodes), Groups: slices.Clone(in.Groups), Policy: in.Policy}
		slices.Reverse(reversed.Nodes)
		slices.Reverse(reversed.Groups)
		if !reflect.DeepEqual(in.Plan(), reversed.Plan()) {
			t.Fatal("the plan depends on the order of the input")
		}
		in, _ = converge(t, in, 100)
		if got, want := in.Skew().BelowReplicas, plain.Skew().BelowReplicas; got > want {
			t.Fatalf("%d groups lack members, and %d without copysets", got, want)
		}
	})
}

func TestPropertyExposureIsWhatTwoFailuresCost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := Input{Nodes: fleetOf(7), Groups: newGroups(rapid.IntRange(0, 8).Draw(t, "groups"), 3)}
		for i := range in.Groups {
			nodes := rapid.Permutation([]ident.NodeID{1, 2, 3, 4, 5, 6, 7}).Draw(t, "nodes")
			in.Groups[i].Members = nodes[:rapid.IntRange(1, 6).Draw(t, "members")]
		}
		var want Exposure
		all := 0
		for i, a := range in.Nodes {
			for _, b := range in.Nodes[:i] {
				lost := len(in.WhatIf(Change{Remove: []ident.NodeID{a.ID, b.ID}}).LosesQuorum)
				want.Pairs++
				want.FatalPairs += oneIf(lost > 0)
				want.MaxGroups, all = max(want.MaxGroups, lost), all+lost
			}
		}
		want.MeanGroups = float64(all) / float64(max(want.FatalPairs, 1))
		got := in.Skew().Exposure
		got.MeanPartners, got.MaxPartners = 0, 0
		if got != want {
			t.Fatalf("the exposure is %+v, want %+v", got, want)
		}
	})
}

// grownFleet returns a balanced fleet of 13 nodes that began with nine, and has few partners for its large groups.
func grownFleet(t *testing.T, seed int) Input {
	nodes, groups := fleetOf(13), newGroups(300, 3)
	for i := range nodes {
		nodes[i].ID += ident.NodeID(100 * seed)
		nodes[i].Weight = 1 + oneIf(i%5 == 0)
	}
	for i := range groups[:110] {
		groups[i].Replicas = 5
	}
	in := planned(withPartners(nodes[:9], groups))
	in.Nodes = nodes
	in, _ = converge(t, in, 1000)
	for i, g := range in.Groups {
		in.Groups[i].InCooldown = slices.ContainsFunc(g.Members, func(id ident.NodeID) bool { return id >= nodes[9].ID })
	}
	in.Policy.Partners = 3
	in, _ = converge(t, in, 1000)
	return in
}

func TestARestartMovesNoMemberAmongCopysets(t *testing.T) {
	for _, seed := range []int{0, 17, 26} { // without overlookRestarts, these fleets move members
		in := grownFleet(t, seed)
		for i, n := range in.Nodes {
			suspect, returned := n, n
			suspect.State, returned.Returned = Suspect, true
			for _, step := range []Node{suspect, returned, n} {
				var moved map[Kind]int
				in.Nodes[i] = step
				in, moved = converge(t, in, 1000)
				if len(moved) > 0 {
					t.Errorf("seed %d: members move while node %d restarts: %v", seed, i, moved)
				}
			}
		}
	}
}
