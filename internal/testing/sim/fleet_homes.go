package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// In some runs, leaders follow their callers. Each group is then called from one zone.

// followsCallers reports whether a seed is one of those. It draws nothing, so the other seeds run as they would without it.
func followsCallers(seed uint64) bool {
	return seed > 24 && slices.Contains([]uint64{5, 10, 13, 22}, seed%24)
}

// followCallers sets the rule for the groups of groupName as soon as that is possible.
func (f *fleetRun) followCallers() {
	if f.healing || len(f.catalog.machine.FollowRules()) > 0 {
		return
	}
	f.actAnywhere(func(ctx context.Context, api *fleet.Node) {
		f.logf("follow callers: %v", api.SetFollowRule(ctx, fleetview.FollowRule{Prefix: "g", Mode: fleetview.FollowOn}))
	})
	f.after(time.Second, f.followCallers)
}

// nearCallers returns a machine in the zone of a group's callers. If none serves there, or the run has no such zones, it returns other.
func (f *fleetRun) nearCallers(n *name, other *machine) *machine {
	if !f.plan.follows {
		return other
	}
	zone := fmt.Sprintf("z%d", slices.Index(f.names, n)%f.plan.zones)
	near := slices.DeleteFunc(f.serving(), func(m *machine) bool { return m.zone != zone })
	if len(near) == 0 {
		return other
	}
	return pick(f.random, near...)
}

// homeDecided checks that only groups with a rule get a home. was is nil for a new group.
func (l *catalogModel) homeDecided(was, g *catalog.Group) {
	switch {
	case g.Home == "" || was != nil && was.Home == g.Home:
	case !l.f.plan.follows:
		l.f.violate(Limited, "group %d gets the home %s, and nobody asked it to follow its callers", g.ID, g.Home)
	case was == nil:
		l.f.result.Counts["groups begun at home"]++
	default:
		l.f.result.Counts["homes changed"]++
	}
}

// awayFromHome reports whether a group should be led elsewhere although it has a member at home.
func (f *fleetRun) awayFromHome(g *catalog.Group) bool {
	atHome := func(m catalog.Member) bool {
		n, _ := f.catalog.machine.Node(m.Node)
		return n.Zone == g.Home
	}
	return g.Home != "" && g.Labels.PreferLeader == "" && slices.ContainsFunc(g.Target, atHome) && !atHome(catalog.Member{Node: g.Preferred})
}
