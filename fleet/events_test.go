package fleet_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// While moves are paused no leadership is transferred to the preferred leader, and no event says so. When the pause ends,
// both happen.
func TestATransferThatIsHeldIsNotToldAsAStep(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		nodes := startFleet(t, 3, 3)
		if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, nodes[0], "g", 1, 1)
		status := func() view.GroupStatus {
			s, err := nodes[0].GroupStatus(t.Context(), "g")
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		named := func(name string) *fleet.Node {
			for _, n := range nodes {
				if n.Name() == name {
					return n
				}
			}
			t.Fatalf("no node %q", name)
			return nil
		}
		preferred := func() (steps int) {
			for _, e := range eventsOf(t, nodes, "move_step") {
				if e.Group == "g" && strings.Contains(e.Detail, "preferred leader") {
					steps++
					if strings.Count(e.Detail, "node "+status().Preferred+":") != 1 {
						t.Errorf("a step names no node: %s", e.Detail)
					}
				}
			}
			return steps
		}
		eventually(t, "the preferred leader to lead", func() bool { s := status(); return s.Leader == s.Preferred })
		before := preferred()
		if err := nodes[0].Pause(t.Context(), "ana", ""); err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			eventually(t, "the pause to be known", func() bool { return balance(t, n).State == view.BalancePaused })
		}
		named(status().Preferred).TransferAll()
		eventually(t, "another leader, whose next step is told as one that waits", func() bool {
			s := status()
			if s.Leader == "" || s.Leader == s.Preferred {
				return false
			}
			named(s.Leader).Advance(t.Context(), "g")
			step, err := named(s.Leader).StepOf(t.Context(), "g")
			return err == nil && strings.HasPrefix(step, "wait until the planner starts this: ")
		})
		if told := preferred() - before; told != 0 {
			t.Errorf("%d events tell of a transfer while moves are paused", told)
		}
		if err := nodes[0].Resume(t.Context(), "ana"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the preferred leader to lead", func() bool { s := status(); return s.Leader == s.Preferred })
		eventually(t, "an event that tells of the transfer", func() bool { return preferred() != before })
	})
}

// A node that stops hands its leaderships over. The others must not give them back while it closes, even to the preferred leader.
func TestANodeThatStopsGetsNoLeadershipBack(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 3, 3)
	if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
		t.Fatal(err)
	}
	status := func() view.GroupStatus {
		s, err := nodes[0].GroupStatus(t.Context(), "g")
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	eventually(t, "the preferred leader to lead", func() bool { s := status(); return s.Leader == s.Preferred })
	// During a pause the planner starts no transfer, so the next step of the leader can be read.
	if err := nodes[0].Pause(t.Context(), "ana", ""); err != nil {
		t.Fatal(err)
	}
	var stopping *fleet.Node
	for _, n := range nodes {
		eventually(t, "the pause to be known", func() bool { return balance(t, n).State == view.BalancePaused })
		if n.Name() == status().Preferred {
			stopping = n
		}
	}
	stopping.GiveUpLeaderships()
	for _, n := range nodes {
		eventually(t, "the news that the node stops", func() bool {
			members, err := n.GossipMembers(t.Context())
			return err == nil && slices.ContainsFunc(members, func(m view.GossipMember) bool { return m.ID == stopping.ID() && m.Says == "leaving" })
		})
	}
	eventually(t, "another leader that keeps the group", func() bool {
		s := status()
		for _, n := range nodes {
			if n != stopping && n.Name() == s.Leader {
				n.Advance(t.Context(), "g")
				step, err := n.StepOf(t.Context(), "g")
				if err == nil && strings.Contains(step, "preferred leader") {
					t.Fatalf("the next step of the group: %s", step)
				}
				return err == nil
			}
		}
		return false
	})
}

// If the catalog skips a target because the group has changed meanwhile, there is no event for the start of a move.
func TestATargetThatIsSkippedIsNotToldAsAMove(t *testing.T) {
	t.Parallel()
	n := startFleet(t, 1, 1)[0]
	if err := n.AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
		t.Fatal(err)
	}
	s, err := n.GroupStatus(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	if err := n.CarryOut(t.Context(), catalog.Target{Group: s.GroupID, IfEpoch: 1 << 40, Members: []fleet.NodeID{n.ID()}}); err != nil {
		t.Fatal(err)
	}
	for _, e := range eventsOf(t, []*fleet.Node{n}, "move_started") {
		t.Errorf("it is told: %+v", e)
	}
}

// The events for what an operator does give the reason, also when something is taken back.
func TestAnOperatorsActsAreTold(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 3, 1)
	n := nodes[0]
	if err := n.AddConsensusGroup(t.Context(), "g", 2, counterType); err != nil {
		t.Fatal(err)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	told := func(kind string, details ...string) {
		t.Helper()
		var got []string
		for _, e := range eventsOf(t, nodes, kind) {
			if e.Detail == "it is heard again" { // on a machine that is too busy for gossip
				continue
			}
			got = append(got, strings.TrimSpace(e.Node+" "+e.Group)+": "+e.Detail)
		}
		slices.Sort(got)
		if !slices.EqualFunc(got, details, strings.HasPrefix) {
			t.Errorf("%s: %q, want %q", kind, got, details)
		}
	}
	must(n.Resume(t.Context(), "ana"))
	told("moves_resumed")
	must(n.Pause(t.Context(), "ana", "new disks"))
	knows := func(n *fleet.Node, by string) {
		t.Helper()
		eventually(t, "node "+n.Name()+" to know of the pause by "+by, func() bool {
			s, err := n.Status(t.Context())
			return err == nil && slices.ContainsFunc(s.Problems, func(p view.Problem) bool {
				return p.Kind == "moves_paused" && strings.Contains(p.Reason, "by "+by)
			})
		})
	}
	knows(nodes[1], "ana")
	must(nodes[1].Pause(t.Context(), "bob", "lunch"))
	knows(nodes[2], "bob")
	must(nodes[2].Resume(t.Context(), "eve"))
	told("moves_paused", ": paused by ana: new disks", ": paused by bob: lunch; until then they were paused by ana: new disks")
	told("moves_resumed", ": resumed by eve; they were paused by bob: lunch")

	told("node_active", "n1: activated in zone zone-0", "n2: activated in zone zone-0", "n3: activated in zone zone-0")
	must(n.Drain(t.Context(), "n2"))
	eventually(t, "n2 to be heard, and undrained", func() bool { return n.Undrain(t.Context(), "n2") == nil })
	told("node_draining", "n2: drained by an operator")
	told("node_active", "n1: activated", "n2: activated", "n2: undrained by an operator", "n3: activated")

	var x view.Explanation
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("explained as %+v", x)
		}
	})
	// On a busy machine, other events of the planner may follow it.
	eventually(t, "a transfer to be told, and to be the cause of the target", func() bool {
		s, err := n.GroupStatus(t.Context(), "g")
		i := slices.IndexFunc(s.Members, func(m view.Member) bool { return m.Node != s.Leader })
		if err != nil || i < 0 || s.Leader == "" {
			return false
		}
		to := s.Members[i].Node
		if err := n.TransferLeader(t.Context(), "g", to); err != nil {
			return false
		}
		x, err = n.Explain(t.Context(), "g")
		return err == nil && x.Cause == "lead" && x.Reason == "an operator chose node "+to+" as the leader" &&
			slices.ContainsFunc(eventsOf(t, nodes, "leader_transferred"), func(e view.Event) bool {
				return e.Node == to && e.Group == "g" && e.Detail == "by an operator, from node "+s.Leader
			})
	})
}
