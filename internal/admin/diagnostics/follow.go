package diagnostics

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func (in *Inspector) followRules(ctx context.Context, c *catalog.Machine, _ api.About) ([]view.FollowRule, error) {
	in.Router.CatchUpBriefly(ctx) // a rule may just have been set
	out := []view.FollowRule{}
	for _, r := range c.FollowRules() {
		mode := view.FollowOff
		if r.On {
			mode = view.FollowOn
		}
		out = append(out, view.FollowRule{Type: r.Type, Prefix: r.Prefix, Mode: mode})
	}
	for _, name := range in.Following.Declared {
		out = append(out, view.FollowRule{Type: name, Mode: view.FollowOn, Declared: true})
	}
	return out, nil
}

// followText says why a group follows its callers, and what has come of it. It is empty if nobody has asked for that.
func (in *Inspector) followText(c *catalog.Machine, g *catalog.Group) string {
	why := "its type asks for it"
	if rule, ok := c.FollowRules().For(g.Name, g.Type); ok && !rule.On {
		return "no, by the rule for " + rule.Selection()
	} else if ok {
		why = "by the rule for " + rule.Selection()
	} else if !in.Following.Follows(g.Name, g.Type) {
		return ""
	}
	atHome := func(id ident.NodeID) bool {
		node, _ := c.Node(id)
		return node.Zone == g.Home && node.State == placement.Active
	}
	switch {
	case g.Labels.PreferLeader != "":
		return "no: its preference for a leader with " + g.Labels.PreferLeader.String() + " comes first"
	case g.Home == "":
		return fmt.Sprintf("yes, %s; no zone has made clearly the most calls yet", why)
	case g.Cause.ByOperator && atHome(g.Preferred):
		return fmt.Sprintf("yes, %s; an operator chose zone %s, which holds at least until the cooldown ends", why, g.Home)
	case !slices.ContainsFunc(g.TargetNodes(), atHome):
		return fmt.Sprintf("yes, %s; it should be led in zone %s, but has no member on an active node there", why, g.Home)
	}
	return fmt.Sprintf("yes, %s; its home is zone %s, which created it or last made clearly the most calls", why, g.Home)
}

// homeText says why a change brings a group's leader to its home. It is empty for other changes.
func homeText(c *catalog.Machine, g *catalog.Group, cause placement.Cause, ns catalog.Names) string {
	from, _ := c.Node(cause.From)
	to, _ := c.Node(cause.To)
	if g.Home == "" || g.Labels.PreferLeader != "" || cause.ByOperator || to.Zone != g.Home || from.Zone == g.Home {
		return ""
	}
	switch {
	case cause.Kind == placement.Lead:
		return fmt.Sprintf("its callers are in zone %s: node %s should lead", g.Home, ns.Of(cause.To))
	case cause.Kind == placement.Relabel && from.Has(g.Labels.Require) && from.Types.Has(g.Type):
		return fmt.Sprintf("its callers are in zone %s: node %s takes the member of node %s", g.Home, ns.Of(cause.To), ns.Of(cause.From))
	}
	return ""
}
