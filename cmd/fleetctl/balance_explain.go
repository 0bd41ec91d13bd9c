package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
)

func newBalanceExplain(a *app) *cobra.Command {
	return showLines(a, &cobra.Command{
		Use:   "explain GROUP",
		Short: "Show why a group is on its nodes",
		Long: "explain shows why each node does or does not hold a member of the group. It lists the node's rank\n" +
			"for the group (1 is best), the number of other members in the node's zone, and the node's load. The\n" +
			"node that answers needs about 700 bytes of memory for each group in the fleet.",
	}, 20, api.Explain, a.printExplanation)
}

// explanationState returns the state of the explained group, as a word and as a sentence.
func explanationState(e *view.Explanation) (state, sentence string) {
	has, wants := slices.Sorted(slices.Values(e.Members)), slices.Sorted(slices.Values(e.Target))
	switch {
	case e.Next != "" && e.Held != "":
		return "waiting", fmt.Sprintf("group %s is to change: %s; not yet: %s", e.Group, e.Next, e.Held)
	case e.Next != "":
		return "waiting", fmt.Sprintf("group %s is to change next: %s", e.Group, e.Next)
	case !slices.Equal(has, wants):
		return "moving", fmt.Sprintf("group %s is on the move: see fleetctl balance moves", e.Group)
	case e.Leader != "":
		return "waiting", fmt.Sprintf("group %s is led by node %s instead of node %s: %s", e.Group, e.Leader, e.Preferred, e.Detained)
	case e.Unmet != "":
		return "short", fmt.Sprintf("group %s is where it can be: %s", e.Group, e.Unmet)
	case len(e.Target) < e.Replicas:
		return "short", fmt.Sprintf("group %s has %d of %d members: no other node can take one", e.Group, len(e.Target), e.Replicas)
	}
	return "balanced", fmt.Sprintf("group %s is where it should be", e.Group)
}

func (a *app) printExplanation(_ context.Context, e view.Explanation, maxLines int) error {
	a.headline(explanationState(&e))
	fmt.Fprintln(a.out)
	cause := e.Reason
	switch {
	case e.Cause == "" && cause == "":
		cause = "it was added there"
	case cause == "":
		cause = e.Cause
	case e.Cause != "":
		cause = e.Cause + ": " + cause
	}
	facts := &grid{header: []string{"FACT", "VALUE"}}
	facts.add("group", e.Group)
	facts.add("replicas", e.Replicas)
	if e.Usage.Bytes > 0 {
		facts.add("large", byteSize(e.Usage.Bytes))
	}
	if e.Usage.Calls > 0 {
		facts.add("hot", fmt.Sprintf("%.0f calls a second", e.Usage.Calls))
	}
	addPlacement(facts, e.Require, e.PreferLeader)
	if e.Follows != "" {
		facts.add("follows callers", e.Follows)
	}
	if e.Unmet != "" {
		facts.add("not met", e.Unmet)
	}
	facts.add("members", nodesOf(e.Members))
	facts.add("target", nodesOf(e.Target))
	facts.add("target since", moment(e.Since))
	facts.add("target because", cause)
	facts.add("preferred leader", e.Preferred)
	if e.Next != "" {
		facts.add("next", e.Next)
		facts.add("held by", e.Held)
	}
	a.printGrid(facts)
	fmt.Fprintln(a.out)
	chosen := slices.Clone(e.Candidates)
	slices.SortStableFunc(chosen, func(a, b view.Candidate) int { // members first, because a long list is cut
		return cmp.Or(btoi(b.Member)-btoi(a.Member), cmp.Compare(a.Rank, b.Rank))
	})
	g := &grid{header: []string{"NODE", "ZONE", "STATE", "RANK", "TARGET", "OTHERS IN ZONE", "MEMBERS", "QUOTA", "WHY"}}
	var used usageColumns
	for _, c := range chosen {
		used.row(c.Usage)
		role := ""
		switch {
		case c.Leader:
			role = "leader"
		case c.Member:
			role = "member"
		}
		rank := textIf(c.Rank > 0, fmt.Sprint(c.Rank))
		g.add(c.Node, c.Zone, c.State, rank, role, c.InZone, c.Members, quotaOf(c.Quota), c.Why)
	}
	used.insert(g, len(g.header)-1, "")
	return a.printCut(g, maxLines, len(chosen))
}
