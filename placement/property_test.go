package placement

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/dgryski/go-rendezvous"
	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func drawNodes(t *rapid.T) []Node {
	states := []State{Active, Active, Active, Active, Suspect, Joining, Draining, Dead, Inactive}
	if rapid.Bool().Draw(t, "all active") {
		states = states[:1]
	}
	zones, weights := rapid.IntRange(1, 4).Draw(t, "zones"), rapid.IntRange(1, 4).Draw(t, "weights")
	var nodes []Node
	for i := range rapid.IntRange(0, 12).Draw(t, "nodes") {
		nodes = append(nodes, Node{
			ID:     ident.NodeID(i+1) * 0x9e3779b97f4a7c15,
			Zone:   fmt.Sprint("z", rapid.IntRange(1, zones).Draw(t, "zone")),
			Labels: LabelsOf(map[string]string{"disk": rapid.SampledFrom([]string{"ssd", "hdd"}).Draw(t, "disk")}),
			Weight: rapid.IntRange(1, weights).Draw(t, "weight"),
			State:  rapid.SampledFrom(states).Draw(t, "state"), Returned: len(states) > 1 && rapid.IntRange(0, 4).Draw(t, "returned") == 0,
		})
	}
	return nodes
}

// drawLabels returns labels that a group needs, most often none.
func drawLabels(t *rapid.T, what string) Labels {
	return LabelsOf(rapid.SampledFrom([]map[string]string{
		nil, nil, nil, nil, {"disk": "ssd"}, {"disk": "hdd"}, {"zone": "z1"}, {"zone": "z2", "disk": "ssd"}, {"disk": "none"},
	}).Draw(t, what))
}

// drawInput returns a random input. Its members may be unknown, repeated or too many.
func drawInput(t *rapid.T) Input {
	in := Input{Nodes: drawNodes(t), Policy: Policy{
		MaxPerZone:       rapid.SampledFrom([]int{0, 0, 0, 1, 2, 3}).Draw(t, "max per zone"),
		TolerancePercent: rapid.SampledFrom([]int{0, 0, 1, 50}).Draw(t, "tolerance"),
	}}
	ids := []ident.NodeID{77}
	for _, n := range in.Nodes {
		ids = append(ids, n.ID, n.ID, n.ID)
	}
	fresh, anywhere := rapid.Bool().Draw(t, "new groups only"), rapid.Bool().Draw(t, "any node will do")
	for i := range rapid.IntRange(0, 40).Draw(t, "groups") {
		g := Group{ID: ident.GroupID(i + 2), Name: fmt.Sprint("g", i),
			Replicas: rapid.IntRange(1, 5).Draw(t, "replicas"), InCooldown: rapid.IntRange(0, 3).Draw(t, "cooldown") == 0}
		if !anywhere {
			g.Require, g.PreferLeader = drawLabels(t, "require"), drawLabels(t, "prefer leader")
		}
		if !fresh {
			g.Members = rapid.SliceOfN(rapid.SampledFrom(ids), 0, 6).Draw(t, "members")
			if len(g.Members) > 0 {
				g.Leader = rapid.SampledFrom(append(g.Members, 0)).Draw(t, "leader")
			}
		}
		in.Groups = append(in.Groups, g)
	}
	return in
}

func nodeStates(nodes []Node) map[ident.NodeID]State {
	states := make(map[ident.NodeID]State)
	for _, n := range nodes {
		if states[n.ID] = n.State; n.State == Active && !n.getsMembers() {
			states[n.ID] = Suspect // both states are treated in the same way
		}
	}
	return states
}

func TestPropertyTargetsAreSound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		r := in.Plan()
		states := nodeStates(in.Nodes)
		nodes := make(map[ident.NodeID]Node)
		for _, n := range in.Nodes {
			nodes[n.ID] = n
		}
		before := make(map[ident.GroupID]Group)
		for _, g := range in.Groups {
			before[g.ID] = g
		}
		for _, target := range r.Targets {
			g := before[target.Group]
			if !slices.IsSorted(target.Members) || len(slices.Compact(slices.Clone(target.Members))) != len(target.Members) {
				t.Fatalf("members %v are not sorted or repeat", target.Members)
			}
			if len(target.Members) == 0 || len(target.Members) > g.Replicas {
				t.Fatalf("%d members, %d wanted", len(target.Members), g.Replicas)
			}
			active, leaders := 0, 0
			for _, n := range in.Nodes {
				if n.getsMembers() && n.Has(g.Require) {
					active++
				}
				if n.getsMembers() && n.Has(g.PreferLeader) && slices.Contains(target.Members, n.ID) {
					leaders++
				}
			}
			if leader := nodes[target.Leader]; leaders > 0 && !leader.Has(g.PreferLeader) {
				t.Fatalf("node %s should lead, and %d others have the labels %s", target.Leader, leaders, g.PreferLeader)
			}
			if len(target.Members) < min(g.Replicas, active) {
				t.Fatalf("%d members, %d wanted, %d nodes active", len(target.Members), g.Replicas, active)
			}
			if target.Leader != 0 && !slices.Contains(target.Members, target.Leader) {
				t.Fatalf("leader %s is not a member", target.Leader)
			}
			for _, id := range target.Members {
				state, known := states[id]
				if !known || state != Active && !slices.Contains(g.Members, id) {
					t.Fatalf("%s node %s (known %t) got group %s", state, id, known, g.Name)
				}
				if n := nodes[id]; !slices.Contains(g.Members, id) && !n.Has(g.Require) {
					t.Fatalf("node %s with %s got group %s, which needs %s", id, n.Labels, g.Name, g.Require)
				}
				if target.Leader == id && (state == Draining || state == Dead || state == Inactive) {
					t.Fatalf("%s node %s should lead", state, id)
				}
				if target.Leader == 0 && state == Active {
					t.Fatalf("active node %s could lead %s", id, g.Name)
				}
			}
			if target.Cause.Kind < Create || target.Cause.Kind > Lead {
				t.Fatalf("cause %+v", target.Cause)
			}
		}
	})
}

// A node that returned a short while ago is treated like a suspect node: it keeps its members and gets
// no new ones.
func TestPropertyAReturnedNodeIsTreatedAsASuspectOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		returned := drawInput(t)
		suspect := returned
		suspect.Nodes = slices.Clone(returned.Nodes)
		for i := range suspect.Nodes {
			if n := &suspect.Nodes[i]; n.State == Active && n.Returned {
				n.State, n.Returned = Suspect, false
			}
		}
		a, b := returned.Plan(), suspect.Plan()
		// The order may differ: a drain is more urgent if the members that stay are on nodes that do not run.
		for _, targets := range [][]Target{a.Targets, b.Targets} {
			slices.SortFunc(targets, func(a, b Target) int { return cmp.Compare(a.Group, b.Group) })
		}
		same := slices.EqualFunc(a.Targets, b.Targets, func(a, b Target) bool {
			return a.Group == b.Group && slices.Equal(a.Members, b.Members) && a.Leader == b.Leader && a.Cause.Kind == b.Cause.Kind
		})
		if !same {
			t.Fatalf("%+v\nwith suspect nodes: %+v", a.Targets, b.Targets)
		}
	})
}

func TestPropertyPlannedIsSettled(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := planned(drawInput(t))
		if again := in.Plan().Targets; len(again) != 0 {
			t.Fatalf("planning the planned changes %+v\nof %+v", again, in)
		}
	})
}

func TestPropertyOrderMeansNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		a := in.Plan()
		b := plan(Input{
			Nodes:  rapid.Permutation(in.Nodes).Draw(t, "node order"),
			Groups: rapid.Permutation(in.Groups).Draw(t, "group order"),
			Policy: in.Policy,
		})
		if !reflect.DeepEqual(a, b) {
			t.Fatalf("%+v\nin another order %+v", a, b)
		}
	})
}

// If a zone has an active node without a member of the group, it has at most one member less than any
// zone from which a member could move.
func TestPropertySpread(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		limit := in.Policy.MaxPerZone
		frozen := make(map[ident.GroupID]bool)
		r := in.Plan()
		for _, reason := range r.Problems {
			if reason.Kind == NoQuorum {
				frozen[reason.Group] = true
			}
		}
		for _, g := range carryOut(in, r).Groups {
			if frozen[g.ID] {
				continue
			}
			use := make(map[string]int)
			for _, n := range in.Nodes {
				if slices.Contains(g.Members, n.ID) {
					use[n.Zone]++
				}
			}
			for _, a := range in.Nodes {
				for _, b := range in.Nodes {
					if !a.getsMembers() || !b.getsMembers() || !slices.Contains(g.Members, a.ID) || slices.Contains(g.Members, b.ID) || !b.Has(g.Require) ||
						g.PreferLeader != "" && a.Has(g.PreferLeader) && !b.Has(g.PreferLeader) {
						continue
					}
					if limit == 0 && use[a.Zone] >= use[b.Zone]+2 || limit > 0 && use[a.Zone] > limit && use[b.Zone] < limit {
						t.Fatalf("group %+v uses %v: node %s could take the place of %s", g, use, b.ID, a.ID)
					}
				}
			}
		}
	})
}

// Every node is inside its bounds, or the plan reports a problem.
func TestPropertyBoundsOrReason(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		said := make(map[ident.NodeID]bool)
		for _, reason := range in.Plan().Problems {
			if reason.Kind == NodeUnbalanced {
				said[reason.Node] = true
			}
		}
		m := newModel(planned(in))
		m.setQuotas()
		for _, n := range m.nodes {
			if outside := n.members.above() || n.members.below(); n.getsMembers() && outside != said[n.ID] {
				t.Fatalf("node %s has %+v, outside %t, said %t", n.ID, n.members, outside, said[n.ID])
			}
		}
	})
}

// The results of divide add up to the total, and are within their bounds.
func TestPropertyQuotasAddUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		parts := make([]part, rapid.IntRange(1, 10).Draw(t, "parts"))
		least, most := 0, 0
		for i := range parts {
			high := rapid.IntRange(0, 1_000_000).Draw(t, "most")
			low := rapid.IntRange(0, high).Draw(t, "least")
			parts[i] = part{weight: float64(rapid.IntRange(1, MaxWeight).Draw(t, "weight")), min: float64(low), max: float64(high)}
			least, most = least+low, most+high
		}
		total := rapid.IntRange(least, most).Draw(t, "total")
		sum := 0.
		for i, quota := range divide(float64(total), parts) {
			if quota < parts[i].min-smallest || quota > parts[i].max+smallest {
				t.Fatalf("quota %d is %f, not within %+v", i, quota, parts[i])
			}
			sum += quota
		}
		if math.Abs(sum-float64(total)) > 1e-3 {
			t.Fatalf("the quotas sum to %f, not %d", sum, total)
		}
	})
}

// If a move between two nodes is a gain, the reverse move is not. So balancing ends.
func TestPropertyNoMoveAndItsReverseGain(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string) load {
			return load{Load: Load{rapid.IntRange(0, 1_000_000).Draw(t, name), rapid.Float64Range(0, 1_000_000).Draw(t, name+" quota")}}
		}
		from, to := draw("from"), draw("to")
		if !gains(&from, &to) {
			return
		}
		from.Have--
		to.Have++
		if gains(&to, &from) {
			t.Fatalf("a member can go on and on between %+v and %+v", from, to)
		}
	})
}

// A balanced fleet loses a node. Groups without a member there move only if a node would be outside its
// bounds.
func TestPropertyRemovalMovesItsOwn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		perZone := rapid.IntRange(2, 4).Draw(t, "nodes a zone")
		in := planned(Input{Nodes: fleetOf(perZone, perZone, perZone), Groups: newGroups(rapid.IntRange(10, 100).Draw(t, "groups"), 3)})
		gone := in.Nodes[rapid.IntRange(0, len(in.Nodes)-1).Draw(t, "gone")].ID
		in.Nodes = slices.DeleteFunc(slices.Clone(in.Nodes), func(n Node) bool { return n.ID == gone })
		before := make(map[ident.GroupID][]ident.NodeID)
		for _, g := range in.Groups {
			before[g.ID] = g.Members
		}
		for _, target := range in.Plan().Targets {
			held := slices.Contains(before[target.Group], gone)
			if !held && target.Cause.Kind != Balance && target.Cause.Kind != Lead || held && target.Cause.Kind != Repair {
				t.Fatalf("held %t, target %+v", held, target)
			}
			moved := 0
			for _, id := range target.Members {
				if !slices.Contains(before[target.Group], id) {
					moved++
				}
			}
			if moved > 1 && held {
				t.Fatalf("%d members of %d moved for one that is gone", moved, target.Group)
			}
		}
	})
}

// A balanced fleet gets a new node. Members move only to that node.
func TestPropertyNewNodeAloneGets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		perZone := rapid.IntRange(1, 4).Draw(t, "nodes a zone")
		in := planned(Input{Nodes: fleetOf(perZone, perZone, perZone), Groups: newGroups(rapid.IntRange(0, 100).Draw(t, "groups"), 3)})
		zone := rapid.SampledFrom([]string{"z0", "z1", "z2", "new"}).Draw(t, "zone")
		in.Nodes = append(slices.Clone(in.Nodes), Node{ID: 1000, Zone: zone, State: Active})
		before := make(map[ident.GroupID][]ident.NodeID)
		for _, g := range in.Groups {
			before[g.ID] = g.Members
		}
		for _, target := range in.Plan().Targets {
			for _, id := range target.Members {
				if id != 1000 && !slices.Contains(before[target.Group], id) {
					t.Fatalf("group %d got %s: %+v", target.Group, id, target)
				}
			}
		}
	})
}

// The cached scores rank nodes in the same way as the library.
func TestPropertyScoreChoosesAsTheLibrary(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(Input{Nodes: drawNodes(t), Groups: []Group{{ID: 2, Name: rapid.String().Draw(t, "group")}}})
		if len(m.nodes) == 0 {
			return
		}
		a, b := rapid.SampledFrom(m.nodes).Draw(t, "a"), rapid.SampledFrom(m.nodes).Draw(t, "b")
		if g := m.groups[0]; a != b && scorePrefers(g, a, b) != libraryPrefers(g, a, b) {
			t.Fatalf("of %s and %s the library prefers the other", a.ID, b.ID)
		}
	})
}

// The number of leaders of every node is within its bounds, or the plan reports a problem.
func TestPropertyLeadersInBoundsOrReason(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		said := make(map[ident.NodeID]bool)
		for _, reason := range in.Plan().Problems {
			if reason.Kind == LeadersUnbalanced {
				said[reason.Node] = true
			}
		}
		m := newModel(planned(in))
		m.setQuotas()
		m.assignLeaders()
		for _, n := range m.nodes {
			if outside := n.leaders.above() || n.leaders.below(); n.getsMembers() && outside != said[n.ID] {
				t.Fatalf("node %s has %+v, outside %t, said %t", n.ID, n.leaders, outside, said[n.ID])
			}
		}
	})
}

// If only the score distinguishes the nodes, a new member of a group goes to the node that the library
// chooses.
func TestPropertyRepairTakesTheLibrarysChoice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := fleetOf(rapid.IntRange(2, 9).Draw(t, "nodes"))
		name := rapid.String().Draw(t, "group")
		var names []string
		for _, n := range nodes[1:] {
			names = append(names, n.ID.String())
		}
		r := plan(Input{Nodes: nodes, Groups: []Group{{ID: 2, Name: name, Replicas: 2, Members: []ident.NodeID{1}, Leader: 1}}})
		want := rendezvous.New(names, xxhash.Sum64String).Lookup(name)
		if len(r.Targets) != 1 || r.Targets[0].Cause.To.String() != want {
			t.Fatalf("targets %+v, the library chooses %s", r.Targets, want)
		}
	})
}

// A group in cooldown is not moved for balance.
func TestPropertyGroupsInCooldownAreNotBalanced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		cooling := make(map[ident.GroupID]bool)
		for _, g := range in.Groups {
			cooling[g.ID] = g.InCooldown
		}
		for _, target := range in.Plan().Targets {
			if target.Cause.Kind == Balance && cooling[target.Group] {
				t.Fatalf("%+v", target)
			}
		}
	})
}
