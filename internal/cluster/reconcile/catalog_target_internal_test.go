package reconcile

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// catalogOn returns the catalog of a fleet of active nodes 1 to count, the status of its leader on node 1 with the
// given number of voters, and a function that applies commands.
func catalogOn(t *testing.T, count, voters int) (*catalog.Machine, *consensus.Status, func(catalog.Command)) {
	c := catalog.New()
	apply := func(command catalog.Command) {
		t.Helper()
		index := c.Index() + 1
		b, err := catalog.Encode(command)
		if err == nil {
			_, err = c.Apply(index, int64(index), b)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.AppliedUpTo(index)
	}
	s := &consensus.Status{ID: 1, Role: consensus.Leader, Term: 2, Last: 10_000}
	for i := range count {
		id := ident.NodeID(i + 1)
		apply(&catalog.RegisterNode{ID: id, Name: fmt.Sprint("n", id), Zone: "z", Weight: 1})
		apply(&catalog.SetNodeState{ID: id, To: placement.Active})
		m := consensus.Member{ID: consensus.MemberID(id), Node: uint64(id)}
		if i < voters {
			s.Config.Voters = append(s.Config.Voters, m)
		} else {
			s.Config.Learners = append(s.Config.Learners, m)
		}
		s.Members = append(s.Members, consensus.MemberStatus{ID: m.ID, Match: 10_000, RecentlyActive: true})
	}
	return c, s, apply
}

// A node whose member never catches up is not waited for while another one has caught up. A voter that does not answer is
// replaced in the end, although its node is there.
func TestTheCatalogIsNotKeptWaitingByOneNode(t *testing.T) {
	c, s, apply := catalogOn(t, 5, 3)
	apply(&catalog.SetNodeState{ID: 3, To: placement.Dead})
	all := func(ident.NodeID) bool { return true }
	lost := func(consensus.MemberID, bool) bool { return false }
	votes := func(node uint64) bool {
		return slices.ContainsFunc(catalogTarget(c, s, all, lost).voters, func(m consensus.Member) bool { return m.Node == node })
	}
	s.Members[2].RecentlyActive = false // dead
	for _, stuck := range []int{3, 4} {
		s.Members[stuck].Match, s.Members[stuck].RecentlyActive = 0, false
		if ready := 7 - stuck; votes(uint64(stuck+1)) || !votes(uint64(ready+1)) {
			t.Errorf("n%d never catches up, n%d is ready: the target is %+v", stuck+1, ready+1, catalogTarget(c, s, all, lost).voters)
		}
		if !catalogTarget(c, s, all, lost).provisional {
			t.Error("the group is not looked at again when the node has caught up")
		}
		s.Members[stuck].Match, s.Members[stuck].RecentlyActive = 10_000, true
	}
	s.Members[1].RecentlyActive = false
	if !votes(2) {
		t.Error("a voter that does not answer for a moment is replaced")
	}
	lost = func(voter consensus.MemberID, answers bool) bool { return !answers }
	if votes(2) {
		t.Error("a voter that does not answer, though its node is there, keeps its vote forever")
	}
}

// A node that stopped while it drained keeps its vote as long as it has members, since it continues with them when it
// starts again. Otherwise several votes would be lost with it.
func TestANodeThatStopsWithItsMembersKeepsItsVote(t *testing.T) {
	c, s, apply := catalogOn(t, 3, 3)
	const stopped = ident.NodeID(2)
	hears := func(id ident.NodeID) bool { return id == 1 }
	lost := func(consensus.MemberID, bool) bool { return false }
	apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 1, Members: []ident.NodeID{stopped}})
	apply(&catalog.SetNodeState{ID: stopped, To: placement.Draining})
	if got := catalogTarget(c, s, hears, lost).voters; len(got) != 3 {
		t.Errorf("a node stopped while it drained, with a member: the catalog's voters become %+v", got)
	}
	apply(&catalog.RemoveGroup{Name: "g"})
	for _, m := range catalogTarget(c, s, hears, lost).voters {
		if m.Node == uint64(stopped) {
			t.Error("a node that stopped without members keeps its vote")
		}
	}
}

// While the member of the third node is rebuilt, the other two keep their votes. Without that node, the fleet has two nodes and one voter.
func TestTheCatalogKeepsTwoVotersWhileAMemberIsRebuilt(t *testing.T) {
	c, s, apply := catalogOn(t, 3, 3)
	all := func(ident.NodeID) bool { return true }
	expect := func(when string, hears func(ident.NodeID) bool, want int) {
		t.Helper()
		got := catalogTarget(c, s, hears, func(consensus.MemberID, bool) bool { return false })
		if len(got.voters) != want || want == 2 && !got.provisional {
			t.Errorf("%s: the target is %+v, want %d voters", when, got, want)
		}
	}
	apply(&catalog.SetNodeState{ID: 3, To: placement.Dead})
	expect("the node has declared itself dead", all, 2)
	expect("the node is gone", func(id ident.NodeID) bool { return id != 3 }, 1)

	s.Config.Voters, s.Members = s.Config.Voters[:2], s.Members[:2]
	apply(&catalog.RegisterNode{ID: 3, Name: "n3", Zone: "z", Weight: 1})
	expect("the node joins", all, 2)
	apply(&catalog.SetNodeState{ID: 3, To: placement.Active})
	expect("its new member catches up", all, 2)

	node, _ := c.Node(3)
	s.Config.Learners = []consensus.Member{{ID: consensus.MemberID(node.Member), Node: 3}}
	s.Members = append(s.Members, consensus.MemberStatus{ID: consensus.MemberID(node.Member), Match: s.Last, RecentlyActive: true})
	expect("its new member has caught up", all, 3)
}

// The time for which a voter has not answered starts again with each answer and each term.
func TestSilentVoters(t *testing.T) {
	var v silentVoters
	start := time.Unix(1, 0)
	for i, step := range []struct {
		term    uint64
		answers bool
		at      time.Duration
		want    time.Duration
	}{{1, false, 0, 0}, {1, false, 5, 5}, {1, true, 6, 0}, {1, false, 7, 0}, {1, false, 9, 2}, {2, false, 10, 0}} {
		if got := v.note(step.term, 7, step.answers, start.Add(step.at)); got != step.want {
			t.Errorf("step %d: %d, want %d", i, got, step.want)
		}
	}
}

// One of five voters leaves, so a second one loses its vote. Gossip does not know yet that a third one has crashed.
func TestTheCatalogDoesNotShrinkOntoACrashedVoter(t *testing.T) {
	c, s, apply := catalogOn(t, 5, 5)
	apply(&catalog.SetNodeState{ID: 5, To: placement.Draining})
	all := func(ident.NodeID) bool { return true }
	lost := func(consensus.MemberID, bool) bool { return false }
	next := func(hears func(ident.NodeID) bool) step {
		return nextStep(s, catalogTarget(c, s, hears, lost), 1, hears, hears, ident.NodeID.String)
	}
	crashed := catalogTarget(c, s, all, lost).voters[2]
	s.Members[crashed.ID-1].RecentlyActive = false
	if step := next(all); step.kind != stepWait {
		t.Errorf("before gossip knows: %s", step)
	}
	isUp := func(id ident.NodeID) bool { return uint64(id) != crashed.Node }
	if step := next(isUp); !slices.Contains(step.change.Demote, crashed.ID) {
		t.Errorf("when gossip knows: %s", step)
	}
}
