package control

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// creatorZone returns the zone for a request that creates groups, or "" if it does not matter.
func (ctl *Groups) creatorZone() string {
	if !ctl.Following.InUse() {
		return ""
	}
	return ctl.Peers.Gossip.Self().Zone
}

// firstHome returns the home of a group that is created from a zone, or "" if it gets none.
func (ctl *Groups) firstHome(name, typeName string, l catalog.Labels, zone string) string {
	if zone == "" || l.PreferLeader != "" || !ctl.Following.Follows(name, typeName) || !ctl.Versions.FleetHas(feature.Homes) {
		return ""
	}
	return zone
}

func (ctl *Balancing) setFollowRule(ctx context.Context, r *view.FollowRule) error {
	rule := catalog.FollowRule{Type: r.Type, Prefix: r.Prefix, On: r.Mode == view.FollowOn}
	if err := rule.Check(); err != nil {
		return err
	}
	c, err := ctl.Router.CurrentView(ctx)
	if err != nil {
		return err
	}
	key, value := rule.Setting()
	_, replaces := c.Settings()[key]
	switch {
	case r.Mode == view.FollowReset:
		value = ""
	case r.Mode != view.FollowOn && r.Mode != view.FollowOff:
		return fmt.Errorf("the mode is %.20q: give on, off or reset: %w", r.Mode, group.ErrInvalidArgument)
	case !ctl.Versions.FleetHas(feature.Homes):
		return fmt.Errorf("leaders cannot follow their callers beside nodes of release 5: finish the upgrade first: %w", catalog.ErrRefused)
	case r.Type != "" && !slices.ContainsFunc(c.Nodes(), func(n catalog.Node) bool { return n.Types.Has(r.Type) }):
		return fmt.Errorf("no node has the type %q: %w", r.Type, group.ErrUnknownType)
	case !replaces && len(c.FollowRules()) >= catalog.FollowRuleLimit:
		return fmt.Errorf("the fleet has %d rules, which is the limit: reset some, or use shorter prefixes: %w", catalog.FollowRuleLimit, catalog.ErrRefused)
	}
	if _, err := ctl.Router.Propose(ctx, &catalog.SetSettings{Settings: map[string]string{key: value}}); err != nil {
		return err
	}
	ctl.Router.CatchUpBriefly(ctx) // so that the next group of any node follows the rule
	ctl.Events.Add(view.Event{Kind: "follow_rule_changed", Detail: r.Mode + " for " + rule.Selection()})
	return nil
}
