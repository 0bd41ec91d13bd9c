package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func (in *Inspector) explain(ctx context.Context, c *catalog.Machine, about api.About) (view.Explanation, error) {
	name := about.Group
	g, ok := c.Group(name)
	if !ok {
		in.Router.CatchUpBriefly(ctx)                             // the group may be new
		brief, cancel := in.Exec.WithTimeout(ctx, rpc.AskTimeout) // other questions wait for this one
		defer cancel()
		listable, err := in.Router.ListableCatalog(brief)
		if err == nil {
			c = listable.Machine()
			g, ok = listable.Find(name)
		}
		if !ok {
			return view.Explanation{}, fmt.Errorf("fleet: explain group %q: %w", name, cmp.Or(err, group.ErrNoGroup))
		}
		if err := g.CheckUsed(); err != nil {
			return view.Explanation{}, fmt.Errorf("fleet: explain group %q: %w", name, err)
		}
	}
	input, err := in.placementInput(c)
	if err != nil {
		return view.Explanation{}, fmt.Errorf("fleet: explain group %q: %w", name, err)
	}
	x, ok := input.Explain(g.ID)
	if !ok {
		return view.Explanation{}, fmt.Errorf("fleet: explain group %q: it was removed a moment ago: %w", name, group.ErrNoGroup)
	}
	ns := catalog.NamesOf(c.Nodes())
	v := view.Explanation{Group: g.Name, Replicas: g.Replicas, Members: ns.AllOf(g.ConfiguredNodes()), Target: ns.AllOf(g.TargetNodes()), Preferred: ns.Of(g.Preferred),
		Require: g.Labels.Require.Map(), PreferLeader: g.Labels.PreferLeader.Map(), Unmet: unmet(c, g), Usage: viewUsage(c.Usage().Of(g.ID), placement.Disk{}),
		Cause: g.Cause.Kind.String(), Reason: causeText(c, g, ns), Since: time.Unix(0, g.Since).UTC(), Candidates: []view.Candidate{}}
	v.Home, v.Follows = g.Home, in.followText(c, g)
	if r, leads := in.Members.AskLeader(ctx, g); leads && g.Preferred != 0 && r.Leader != g.Preferred {
		v.Leader, v.Detained = ns.Of(r.Leader), in.whyNotLeading(g)
	}
	if x.Target != nil {
		v.Next = x.Target.Cause.Kind.String() + ": " + targetText(c, x.Target, ns)
		v.Held = heldBack(planner.HolderOf(c, in.NodeLimits, in.Clock.Now(), in.Peers.Hears), g, x.Target.Cause.Kind, true)
	}
	for _, n := range x.Candidates {
		v.Candidates = append(v.Candidates, view.Candidate{Node: ns.Of(n.ID), Zone: n.Zone, State: n.State.String(), Rank: n.Rank,
			Member: n.Holds, Leader: n.Leads, InZone: n.InZone, Members: n.Members.Have, Quota: rounded(n.Members.Quota, 1000),
			Usage: viewUsage(n.Usage, n.Disk), Why: verdictText(c, &n, x.Target, g, ns)})
	}
	return v, nil
}

// whyNotLeading says why a group's preferred leader does not lead it.
func (in *Inspector) whyNotLeading(g *catalog.Group) string {
	switch {
	case !in.Peers.Hears(g.Preferred):
		return "it is down or cut off"
	case in.Health.DiskFull(g.Preferred):
		return "its disk is full"
	case in.Health.Slow(g.Preferred):
		return "it is much slower than its peers"
	case !in.Health.Links().ReachesAll(g.Preferred, g.ConfiguredNodes()):
		return "its link to another member is broken, or has been lately"
	}
	if _, watched := in.Health.Links().To(g.Preferred); !watched && g.Preferred != in.ID {
		return "it takes over once it has caught up, unless balancing is paused or fleetctl doctor reports that node"
	}
	return "it takes over once its member has caught up and can serve the group, unless balancing is paused"
}

// unmet says which labels that a group asks for its nodes do not have, if no move can help. It is empty if all is as it should be.
func unmet(c *catalog.Machine, g *catalog.Group) string {
	var out []string
	if l := g.Labels.Require; l != "" {
		if active := activeHaving(c.Nodes(), l); active < g.Replicas {
			out = append(out, fmt.Sprintf("%s should be on nodes with %s, and %s", count(g.Replicas, "member"), l, onlyActive(active)))
		}
	}
	if l := g.Labels.PreferLeader; l != "" && !slices.ContainsFunc(g.Target, func(m catalog.Member) bool {
		node, _ := c.Node(m.Node)
		return node.Has(l)
	}) {
		out = append(out, fmt.Sprintf("the leader should be on a node with %s, and no member is on one", l))
	}
	return strings.Join(out, "; ")
}

// onlyActive says how many active nodes have some labels, if that is too few.
func onlyActive(nodes int) string {
	switch nodes {
	case 0:
		return "no active node has it"
	case 1:
		return "only 1 active node has it"
	}
	return fmt.Sprintf("only %d active nodes have it", nodes)
}

// heldBack says why a change cannot start yet, or "" if nothing in the catalog prevents it. alone means that only one
// group is shown: then a reason that applies to all groups is given in full.
func heldBack(h *planner.Holder, g *catalog.Group, kind placement.Kind, alone bool) string {
	switch hold, until := h.Hold(g, kind); hold {
	case planner.HeldPaused:
		if alone {
			return h.Pause.Describe("moves were paused")
		}
		return "moves are paused"
	case planner.HeldForSafety:
		if alone {
			return h.SafetyHold
		}
		return "too much of the fleet is gone at once"
	case planner.HeldNoQuorum:
		return "most voters of the group are gone: it can move when they are back"
	case planner.HeldMoving:
		return "it is still moving to its present target"
	case planner.HeldCooldown:
		what := "it moved for balance"
		if g.Back {
			what = fmt.Sprintf("its last move failed (%s so far)", count(g.Failures, "time"))
		}
		return what + " and is in cooldown until " + until.UTC().Format(time.DateTime)
	}
	return ""
}

// verdictText says why a node should hold a member of a group, or should not.
func verdictText(of *catalog.Machine, c *placement.Candidate, t *placement.Target, g *catalog.Group, ns catalog.Names) string {
	state := c.State.String()
	if c.State == placement.Active && c.Returned {
		state = "back for a short while only"
	}
	lacks := "it does not have " + g.Labels.Require.String()
	if !c.Types.Has(g.Type) {
		lacks = fmt.Sprintf("its build does not have type %q", g.Type)
	}
	switch c.Verdict {
	case placement.Keeps:
		if state != "active" {
			return "it is " + state + " and keeps its member"
		}
		return "it holds a member, which stays"
	case placement.Gets, placement.Loses:
		return cmp.Or(homeText(of, g, t.Cause, ns), planner.CauseText(t.Cause, ns))
	case placement.NotActive:
		return "it is " + state + ": it gets no members"
	case placement.ZoneFull:
		return fmt.Sprintf("zone %s has %s already, and this node is no emptier", c.Zone, count(c.InZone, "member"))
	case placement.NotEmptier:
		return fmt.Sprintf("it has %.0f %% of its quota of members: no emptier than the nodes that it could replace", 100*c.Members.Ratio())
	case placement.NotPartner:
		return "it shares no groups with some of the other members, and they have enough partners"
	case placement.RanksLower:
		return "it ranks lower than a node that gets a member"
	case placement.Possible:
		return "it could hold a member, but members move only if a node is too far from its quota"
	case placement.InCooldown:
		return "it could hold a member, but the group moved a short while ago"
	case placement.LacksRoom:
		return fmt.Sprintf("its disk has too little room: %s are free, and its reserve is %s", sizeText(viewUsage(c.Usage, c.Disk).Free), sizeText(c.Disk.Reserve))
	case placement.TooManyBytes:
		return fmt.Sprintf("it has %s, and with this group it would be above its quota of bytes", sizeText(c.Usage.Bytes))
	case placement.LacksLabels:
		return lacks
	case placement.KeepsForNow:
		return lacks + ", and keeps its member until a node that has it can take the member"
	case placement.NoQuorumLeft:
		return "the group has no quorum: nothing of it moves"
	}
	return ""
}

// activeHaving counts the active nodes that have the labels.
func activeHaving(nodes []catalog.Node, l placement.Labels) (active int) {
	for i := range nodes {
		if nodes[i].State == placement.Active && nodes[i].Has(l) {
			active++
		}
	}
	return active
}
