package diagnostics

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// groupOfThree returns a catalog with the group g on all of three nodes, and a function that reports its target as reached.
func groupOfThree(t *testing.T) (c *catalog.Machine, reach func() *catalog.Group) {
	c = catalogOf(t, append(nodesIn(3), &catalog.AddGroup{Name: "g", Type: "t", Replicas: 3, Members: []ident.NodeID{1, 2, 3}, Preferred: 1})...)
	return c, func() *catalog.Group {
		g, _ := c.Group("g")
		applyTo(t, c, &catalog.Report{Group: g.ID, Index: c.Index(), Members: g.Target, Epoch: g.Epoch, Confirmed: true})
		g, _ = c.Group("g")
		return g
	}
}

func TestANodeIsNotReadyInAnyStepOfARebuild(t *testing.T) {
	c, reach := groupOfThree(t)
	var table leaderTable
	waits := func(step string, want int) {
		t.Helper()
		if got, other := awaitingRebuild(c, table, 3), awaitingRebuild(c, table, 2); len(got) != want || len(other) > 0 {
			t.Errorf("%s: the node waits for %v, and another one for %v", step, got, other)
		}
	}
	target := func(g *catalog.Group, cause placement.Cause, nodes ...ident.NodeID) {
		applyTo(t, c, &catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: nodes, Cause: cause}}})
	}
	fails := func(reason string) {
		table.problems = map[ident.NodeID][]view.Problem{3: {{Kind: "member_failed", Thing: "g", Remedy: failedRemedy("n3", reason)}}}
	}
	fails("a panic")
	waits("a bug, which no waiting mends", 0)
	fails(damage.ErrSetBack.Error())
	waits("the member has failed", 1)
	table.problems = nil
	target(reach(), placement.Cause{Kind: placement.Damaged, From: 3}, 1, 2)
	waits("it leaves", 1)
	g := reach()
	waits("it has left", 1)
	target(g, placement.Cause{Kind: placement.Repair, To: 3}, 1, 2, 3)
	waits("it is added", 1)
	reach()
	waits("it is back", 0)
}

func TestAFailedMajorityIsAProblemAlsoWhileItsLeaderSleeps(t *testing.T) {
	c, reach := groupOfThree(t)
	g := reach()
	failedOn := func(nodes ...ident.NodeID) leaderTable {
		return leaderTable{failedOn: map[ident.GroupID][]ident.NodeID{g.ID: nodes}}
	}
	if p := failedMajorities(c, failedOn(3, 2), nil); len(p) != 1 || !strings.Contains(p[0].Reason, "2 of 3") || !strings.HasSuffix(p[0].Remedy, "fleetctl group recover g") {
		t.Errorf("two of three: %+v", p)
	}
	if p := failedMajorities(c, failedOn(3, 9), nil); p != nil {
		t.Errorf("one member and a former one: %+v", p)
	}
	if p := failedMajorities(c, failedOn(3, 2), []*catalog.Group{g}); p != nil {
		t.Errorf("a group that is reported already: %+v", p)
	}
}

func TestNobodyIsToldToWaitForARebuildWithoutAMajority(t *testing.T) {
	failed := func(group string) view.Problem {
		return view.Problem{Kind: "member_failed", Thing: group, Remedy: failedRemedy("n3", damage.ErrSetBack.Error())}
	}
	p := withoutFutileWaits([]view.Problem{failed("lost"), failed("well"), withFailedMembers("lost", 3, []string{"n2", "n3"}, nil)})
	if strings.Contains(p[0].Remedy, "wait") || !strings.HasPrefix(p[0].Remedy, "the member cannot be rebuilt") || p[1] != failed("well") {
		t.Errorf("%+v", p)
	}
}
