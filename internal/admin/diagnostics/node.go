package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func (in *Inspector) viewNode(node catalog.Node, ns catalog.Names, members int, table leaderTable) view.Node {
	v := view.Node{
		ID: node.ID, Name: ns.Of(node.ID), Zone: node.Zone, State: node.State.String(), Alive: in.Peers.Hears(node.ID) || in.Peers.Starting(&node),
		Members: members, Leaders: table.each[node.ID], Weight: node.Weight, Since: time.Unix(0, node.Since).UTC(), Reason: node.Reason,
		Addr: node.Wire, Admin: node.Admin, Labels: node.Labels.Map(), Drained: node.Drained(),
	}
	if node.Build != nil {
		v.Build = node.Build.ID()
	}
	if node.State == placement.Suspect && v.Alive {
		v.Reason = "it is back, and gets new members after a while (trust_after)"
	}
	if old := table.refused.of(node.ID); old != nil {
		v.Alive, v.Reason = false, old.Reason()
	}
	for _, m := range in.Peers.Gossip.Members() {
		if m.Node == node.ID && m.Alive {
			v.Addr, v.Admin = m.Wire, m.Admin
		}
	}
	return v
}

// maxNotReady is the maximum number of groups that the answer about a node names.
const maxNotReady = 100

// nodeDetail looks only at members that are not ready. Clients that wait for a node ask again and again, and it may have a million members.
func (in *Inspector) nodeDetail(ctx context.Context, c *catalog.Machine, about api.About) (view.NodeDetail, error) {
	found, err := c.FindNode(about.Node)
	if err != nil {
		return view.NodeDetail{}, err
	}
	entering := found.ID == in.ID && !in.Bootstrap.Entered() || ctx.Value(enteringKey{}) == found.ID
	table, late := in.leaders(ctx), in.lagging(ctx, found.ID)
	d := view.NodeDetail{Node: in.viewNode(found, catalog.NamesOf(c.Nodes()), c.Members()[found.ID], table), NotReady: []view.NotReady{}, Problems: append([]view.Problem{}, table.problems[found.ID]...)}
	if found.Build != nil {
		for _, t := range found.Build.Types {
			if t.Name != globalindex.ShardType {
				d.Types = append(d.Types, view.NodeType{Name: t.Name, Behavior: t.Behavior, Commands: slices.Clone(t.Commands), Queries: slices.Clone(t.Queries)})
			}
		}
	}
	suspects, complete := in.minorities.suspects(c, table, in.Peers.Hears)
	if !complete {
		const reason = "too many groups depend on nodes that do not answer, so it is not known which have a leader"
		d.Late++
		d.NotReady = append(d.NotReady, view.NotReady{Group: catalog.GroupName, Reason: reason})
	}
	here := slices.DeleteFunc(suspects, func(g *catalog.Group) bool {
		return !g.HostedBy(found.ID) || table.waitsForOthers(g, found.ID)
	})
	for _, g := range in.leaderless(ctx, c, table, here) {
		d.WithoutLeader++
		d.NotReady = append(d.NotReady, view.NotReady{Group: g.Name, Reason: "it has no leader"})
	}
	if entering {
		d.Late++
		d.NotReady = append(d.NotReady, view.NotReady{Group: catalog.GroupName, Reason: "the node has not entered the fleet since it started"})
	}
	if err := in.checkPredecessor(c, &found); err != nil {
		d.Late++
		d.NotReady = append(d.NotReady, view.NotReady{Group: catalog.GroupName, Reason: err.Error()})
	}
	rebuilding := awaitingRebuild(c, table, found.ID)
	for name, reason := range rebuilding {
		d.Late++
		d.NotReady = append(d.NotReady, view.NotReady{Group: name, Reason: reason})
	}
	for id, voters := range late {
		if g, ok := c.GroupByID(id); ok && voters.has(found.ID) && rebuilding[g.Name] == "" {
			d.Late++
			d.MaxLag = max(d.MaxLag, voters[found.ID])
			d.NotReady = append(d.NotReady, view.NotReady{Group: g.Name, Reason: "its member " + voters.describe(found.ID)})
		}
	}
	slices.SortFunc(d.NotReady, func(a, b view.NotReady) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Reason, b.Reason))
	})
	d.NotReady = d.NotReady[:min(len(d.NotReady), maxNotReady)]
	return d, nil
}
