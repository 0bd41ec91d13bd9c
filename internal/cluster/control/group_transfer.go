package control

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

type transferRequest struct {
	Group ident.GroupID
	To    ident.NodeID
}

// TransferLeader transfers the leadership of a group to its member on a node, and makes that node the preferred leader, so
// that the leadership stays there.
func (ctl *Balancing) TransferLeader(ctx context.Context, name string, to ident.NodeID) error {
	return ctl.Router.AtLeader(ctx, name, func(ctx context.Context, route cache.Route) error {
		_, err := ctl.Client.Ask(ctx, route.Leader, rpc.EncodeRequest(rpc.OpTransfer, transferRequest{route.Group, to}))
		return err
	})
}

func (ctl *Balancing) serveTransfer(ctx context.Context, r transferRequest) error {
	c := ctl.Catalog.View()
	if c != nil {
		if ctl.Health.Slow(r.To) {
			return fmt.Errorf("node %s is much slower than its peers, and would hand the leadership on (see fleetctl doctor): %w", catalog.NamesOf(c.Nodes()).Of(r.To), catalog.ErrRefused)
		}
		g, ok := c.GroupByID(r.Group)
		if ok && ctl.wouldLeaveLink(g, r.To) {
			return fmt.Errorf("node %s has a broken link to another member of group %q, and would hand the leadership on (see fleetctl doctor): %w",
				catalog.NamesOf(c.Nodes()).Of(r.To), g.Name, catalog.ErrRefused)
		}
		if ok && g.Preferred != r.To {
			if err := ctl.prefer(ctx, g, r.To); err != nil {
				return err
			}
		}
	}
	if err := ctl.Exec.Outcome(ctx, func(done func(error)) { ctl.Lifecycle.Transfer(r.Group, r.To, done) }); err != nil {
		return err
	}
	if info, ok := ctl.Directory.Info(r.Group); ok && c != nil {
		ctl.Events.Add(view.Event{Kind: "leader_transferred", Node: catalog.NamesOf(c.Nodes()).Of(r.To), Group: info.Name, Detail: "by an operator, from node " + ctl.Name})
	}
	return nil
}

// wouldLeaveLink reports whether a node does not reach all members of a group, although another member does.
func (ctl *Balancing) wouldLeaveLink(g *catalog.Group, node ident.NodeID) bool {
	links, members := ctl.Health.Links(), g.TargetNodes()
	reachesAll := func(from ident.NodeID) bool { return links.ReachesAll(from, members) }
	return !reachesAll(node) && slices.ContainsFunc(members, reachesAll)
}

// mayPrefer refuses a node that lacks the labels that the leader's node should have, if another member is on one that has them. The
// planner would take the leadership back.
func (ctl *Balancing) mayPrefer(g *catalog.Group, to ident.NodeID) error {
	c, wanted := ctl.Catalog.View(), g.Labels.PreferLeader
	if c == nil || wanted == "" {
		return nil
	}
	if node, _ := c.Node(to); node.Has(wanted) {
		return nil
	}
	for _, m := range g.Target {
		if node, _ := c.Node(m.Node); node.State == placement.Active && node.Has(wanted) {
			return fmt.Errorf("group %q should be led on a node with %s, such as %s: change that first with fleetctl group place: %w",
				g.Name, wanted, catalog.NamesOf(c.Nodes()).Of(m.Node), catalog.ErrRefused)
		}
	}
	return nil
}

// prefer makes a node the preferred leader of a group.
func (ctl *Balancing) prefer(ctx context.Context, g *catalog.Group, to ident.NodeID) error {
	if _, member := catalog.MemberOn(g.Target, to); !member {
		return fmt.Errorf("group %q has no member on node %s: %w", g.Name, to, group.ErrInvalidArgument)
	}
	if err := ctl.mayPrefer(g, to); err != nil {
		return err
	}
	change := catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Members: g.TargetNodes(), Preferred: to,
		Cause: placement.Cause{Kind: placement.Lead, To: to, ByOperator: true}}
	if g.Settled != g.Epoch && g.Cause.Kind != placement.Lead {
		change.Cause = g.Cause // its members are moving, and this is why
	}
	set := &catalog.SetTargets{Targets: []catalog.Target{change}}
	result, err := ctl.Router.Propose(ctx, set)
	if err != nil {
		return err
	}
	outcomes, err := set.Result(result)
	if err == nil && outcomes[0].Err != nil { // the planner was faster: try again with its target
		return fmt.Errorf("group %q: its target has just changed: %w", g.Name, applier.ErrTransferring)
	}
	if err == nil && g.Home != "" && !change.Cause.ByOperator { // only an operator's cause moves the home along
		node, _ := ctl.Catalog.View().Node(to)
		_, err = ctl.Router.Propose(ctx, &catalog.SetHomes{Homes: []catalog.Home{{Group: g.ID, Was: g.Home, Zone: node.Zone}}})
	}
	return err
}
