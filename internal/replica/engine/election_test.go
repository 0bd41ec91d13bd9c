package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Hazard 6: the story hazard_06_learner_is_ahead of package consensus, on hosts.
func TestHazard06_AMajorityElectsAfterTwoLeadersFailedInAMove(t *testing.T) {
	inBubble(t, testAMajorityElectsAfterTwoLeadersFailedInAMove)
}

func testAMajorityElectsAfterTwoLeadersFailedInAMove(t *testing.T) {
	c := newCluster(t, 4, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.command(g1, Proposal{Body: number(9)})
	spec, _ := c.host(1).Directory.Spec(g1)
	spec.Member = 4
	if err := c.host(4).Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	status := func(id ident.NodeID) consensus.Status {
		s, _ := c.host(id).Directory.Status(t.Context(), g1)
		return s.Core
	}
	change := func(ch consensus.Change) {
		c.host(1).Lifecycle.Change(g1, ch, status(1).ConfigIndex, func(error) {})
	}
	lose := func(f func(*consensus.Message) bool) { c.loses.Store(&f) }
	c.eventually("all know that member 4 learns", func() bool {
		c.handOver(g1, 1)
		change(consensus.Change{AddLearners: []consensus.Member{{ID: 4, Node: 4}}})
		leader := status(1)
		for id := range c.nodes {
			if s := status(id); !s.Config.IsLearner(4) || s.Commit != leader.Last || s.DurableTerm != leader.Term {
				return false
			}
		}
		return leader.Role == consensus.Leader
	})

	// Only member 1 may campaign, and nobody gets its entries.
	lose(func(m *consensus.Message) bool {
		return m.Kind == consensus.MsgAppend || m.Kind == consensus.MsgPreVote && m.From != 1
	})
	c.eventually("the first leader has stored the change", func() bool {
		change(consensus.Change{Promote: []consensus.MemberID{4}, Remove: []consensus.MemberID{3}})
		s := status(1)
		return s.Config.Joint() && s.Durable == s.Last
	})
	first := status(1).Term
	c.stop(1)

	lose(func(m *consensus.Message) bool {
		return m.Kind == consensus.MsgAppend && m.To == 3 || m.Kind == consensus.MsgPreVote && m.From != 2
	})
	c.eventually("the learner has an entry of the second leader", func() bool { return status(4).DurableTerm > first })
	c.stop(2)

	c.loses.Store(nil)
	c.start(1)
	c.command(g1, Proposal{Body: number(1)})
	c.eventually("a voter leads", func() bool { return c.leader(g1) != 4 })
	for _, id := range []ident.NodeID{1, 3, 4} {
		c.eventually("all have both commands", func() bool { return c.local(id, g1) == 10 })
	}
}
