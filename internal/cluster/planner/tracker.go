package planner

import (
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// tracker follows the catalog from one decision to the next. It reads only what changed,
// and plans again only if something did.
type tracker struct {
	catalog    *catalog.Machine
	index      uint64
	moving     map[ident.GroupID]*catalog.Group // groups whose target is not reached
	unfinished map[ident.GroupID]*catalog.Group // groups that are being loaded, removed or recovered, or may lack their first state
	begun      map[ident.GroupID]uint64         // the epochs of the moves that the last decision began. They may end before the next one
	done       int                              // successful moves of members since the last decision

	plan          *placement.Part        // nil if it must not be used any more
	changed       map[ident.GroupID]bool // groups that have changed since the plan, if it has targets
	stale         bool                   // groups have changed since the plan, or a cooldown has ended
	urgent        bool                   // some of them need other members
	separates     bool                   // the plan ends partnerships, so the next one may end more
	next          int                    // the first target of the plan that had to wait
	input         placement.Input        // input of the plan, without the groups
	departures    departures             // by which the plan is ordered
	usage         *catalog.Usage         // of the groups in the plan
	cooldownUntil int64                  // when the first cooldown of a group in the plan ends; 0 if there is none
}

// follow reads what changed.
func (t *tracker) follow(d *decision) {
	now, c := d.log, d.Catalog
	t.done = 0
	changed, _, index, complete := c.Changes(t.index)
	if c != t.catalog || !complete {
		*t = tracker{catalog: c, moving: make(map[ident.GroupID]*catalog.Group), unfinished: make(map[ident.GroupID]*catalog.Group),
			changed: make(map[ident.GroupID]bool), urgent: true}
		for _, g := range c.Unsettled() {
			t.enter(g)
		}
	} else {
		for _, id := range changed {
			g, ok := c.GroupByID(id)
			if t.stale = true; t.plan != nil && !t.changesNothing() {
				t.changed[id] = true
			}
			t.urgent = t.urgent || ok && (len(g.Target) != g.Replicas || g.Labels != catalog.Labels{} || awayFromHome(c, g))
			if !ok {
				delete(t.moving, id)
				delete(t.unfinished, id)
				continue
			}
			t.enter(g)
		}
	}
	t.index = index
	usage := c.Usage()
	t.stale, t.usage = t.stale || usage != t.usage, usage
	in := placement.Input{Nodes: withDisks(d.plannedNodes(), usage), Policy: d.limits.policy(usage)}
	if in.Policy != t.input.Policy || !slices.Equal(in.Nodes, t.input.Nodes) && !(t.changesNothing() && onlySuspect(t.input.Nodes, in.Nodes)) {
		t.plan, t.urgent = nil, true
	}
	if !maps.Equal(t.departures, d.departures) {
		t.plan, t.urgent, t.departures = nil, true, d.departures
	}
	if len(t.changed) > 4*planned {
		t.plan, t.changed, t.urgent = nil, nil, true
	}
	t.stale = t.stale || t.cooldownUntil != 0 && t.cooldownUntil <= now.UnixNano()
	t.input = in
}

// awayFromHome reports whether a group has a home, and its preferred leader is elsewhere.
func awayFromHome(c *catalog.Machine, g *catalog.Group) bool {
	if g.Home == "" {
		return false
	}
	leader, _ := c.Node(g.Preferred)
	return leader.Zone != g.Home
}

// changesNothing reports whether there is a plan in which every group stays as it is.
func (t *tracker) changesNothing() bool { return t.plan != nil && len(t.plan.Targets) == 0 }

// onlySuspect reports whether some active nodes became suspect and nothing else has changed. Suspect nodes keep their members, so if the
// plan was to change nothing, it still is. The next plan of very many groups takes seconds, and is soon enough when the node is dead.
func onlySuspect(before, after []placement.Node) bool {
	return slices.EqualFunc(before, after, func(was, is placement.Node) bool {
		if was.State == placement.Active && is.State == placement.Suspect {
			is.State = was.State
		}
		return was == is
	})
}

// begin notes the targets of a decision.
func (t *tracker) begin(targets []catalog.Target) {
	t.begun = make(map[ident.GroupID]uint64, len(targets))
	for i := range targets {
		t.begun[targets[i].Group] = targets[i].IfEpoch + 1
	}
}

func (t *tracker) enter(g *catalog.Group) {
	if was := t.moving[g.ID]; (was != nil && was.Epoch == g.Epoch || t.begun[g.ID] == g.Epoch) && g.Settled == g.Epoch && !g.Back && g.Cause.Kind != placement.Lead {
		t.done++
	}
	delete(t.moving, g.ID)
	delete(t.unfinished, g.ID)
	if g.Settled != g.Epoch {
		t.moving[g.ID] = g
	}
	if g.Phase != catalog.Serving && g.Phase != catalog.Archived || g.MayLackState {
		t.unfinished[g.ID] = g
	}
}

// discardPlan makes best return a new plan.
func (t *tracker) discardPlan() {
	t.plan, t.changed, t.stale, t.urgent = nil, make(map[ident.GroupID]bool), false, false
}

// planned is how many groups a plan changes at most, apart from as many for balance. It bounds the memory of a plan.
const planned = 1 << 15

// best returns the current plan, or a new one if there is none. It returns nil if planning was interrupted.
func (t *tracker) best(d *decision) *placement.Part {
	if t.plan == nil && t.catalog.NumGroups() >= repairsAloneFrom {
		t.plan, t.cooldownUntil = d.planRepairs(t.input), 0
	}
	if t.plan == nil {
		t.cooldownUntil = 0
		groups := d.untilLoss(placementGroups(t.catalog, d.log.UnixNano(), &t.cooldownUntil))
		plan := placement.PlanPart(t.input.Nodes, groups, t.input.Policy, planned, d.waits)
		if d.interrupted {
			return nil
		}
		plan.Targets = d.hurriedFirst(plan.Targets)
		t.plan = &plan
	}
	return t.plan
}

// waits reports whether a change of a group cannot begin now, however few others move, or is a drain that gives way to
// a departure.
func (d *decision) waits(id ident.GroupID, kind placement.Kind) bool {
	g, ok := d.Catalog.GroupByID(id)
	return !ok || d.hold(g, kind) != "" ||
		len(d.departures) > 0 && d.departures.of(g) == catalog.Unhurried && kind == placement.Drain
}

// NextMoves returns the plan that a planner would make at the given time. With very many groups it has only the most urgent changes.
func NextMoves(c *catalog.Machine, given Limits, now time.Time) []placement.Target {
	never := func(ident.GroupID, placement.Kind) bool { return false }
	return placement.PlanPart(Nodes(c, given, now), placementGroups(c, now.UnixNano(), new(int64)), Policy(c, given), planned, never).Targets
}

// PlacementInput returns the input of a plan that is made at the given time. With the zero time, no
// group is in cooldown, and all nodes that returned may get members.
func PlacementInput(c *catalog.Machine, given Limits, now time.Time) placement.Input {
	at := now.UnixNano()
	if now.IsZero() {
		at = math.MaxInt64
	}
	groups := slices.Collect(placementGroups(c, at, new(int64)))
	return placement.Input{Nodes: Nodes(c, given, now), Groups: groups, Policy: Policy(c, given)}
}

// Skew returns how evenly the present targets load the fleet. It makes no plan, see [placement.SkewOf].
func Skew(c *catalog.Machine, given Limits) placement.Skew {
	return placement.SkewOf(Nodes(c, given, time.Time{}), func(yield func(placement.Group, int) bool) {
		type parts struct {
			*catalog.Spec
			*catalog.Membership
		}
		alike := make(map[parts]int) // most groups share these parts of their records with many others
		usage := c.Usage()
		for g := range c.EachGroup() {
			shared := parts{g.Spec, g.Membership}
			if number := alike[shared]; g.Labels.Require == "" && usage.Of(g.ID) == (placement.Usage{}) && (number > 0 || len(alike) < maxAlike) {
				alike[shared] = number + 1
			} else if !yield(placementGroup(g, usage), 1) {
				return
			}
		}
		for shared, number := range alike {
			if !yield(placementGroup(&catalog.Group{Spec: shared.Spec, Membership: shared.Membership}, usage), number) {
				return
			}
		}
	}, Policy(c, given))
}

// maxAlike limits how many kinds of groups Skew counts together. With very many nodes there may be as many kinds as groups.
const maxAlike = 1 << 12

// Nodes returns the catalog's nodes for a plan that is made at the given time. With the zero time, all
// nodes that returned may get members.
func Nodes(c *catalog.Machine, given Limits, now time.Time) []placement.Node {
	limits, _ := FromSettings(c.Settings(), given)
	if now.IsZero() {
		return withDisks(placementNodes(c.Nodes(), math.MaxInt64, 0), c.Usage())
	}
	return currentDisks(placementNodes(c.Nodes(), max(now.UnixNano(), c.Time()), limits.TrustAfter), c.Usage(), now)
}

func placementNodes(nodes []catalog.Node, now int64, trust time.Duration) []placement.Node {
	out := make([]placement.Node, len(nodes))
	for i := range nodes {
		n := &nodes[i]
		out[i] = placement.Node{ID: n.ID, Zone: n.Zone, Weight: n.Weight, State: n.State, Labels: n.Labels, Types: n.Types, Forgotten: n.Forgotten,
			Returned: trustedFrom(n, trust).After(time.Unix(0, now))}
	}
	return out
}

// trustedFrom returns the log time from which a node gets new members. A new node gets them at once, a
// node that returned only after the time trust. So a node whose process crashes again and again gets
// none, even if the others do not notice the crashes.
func trustedFrom(n *catalog.Node, trust time.Duration) time.Time {
	if n.Returned == 0 {
		return time.Time{}
	}
	return time.Unix(0, n.Returned).Add(trust)
}

// placementGroups yields the groups for a plan at a log time. It lowers cooldownUntil to the end of the first cooldown among them; 0 stands
// for none.
func placementGroups(c *catalog.Machine, now int64, cooldownUntil *int64) iter.Seq[placement.Group] {
	records, usage := c.EachGroup(), c.Usage()
	return func(yield func(placement.Group) bool) {
		for g := range records {
			one := placementGroup(g, usage)
			if one.InCooldown = g.CooldownUntil > now; one.InCooldown && (*cooldownUntil == 0 || g.CooldownUntil < *cooldownUntil) {
				*cooldownUntil = g.CooldownUntil
			}
			if !yield(one) {
				return
			}
		}
	}
}

func placementGroup(g *catalog.Group, usage *catalog.Usage) placement.Group {
	one := placement.Group{ID: g.ID, Name: g.Name, Type: g.Type, Replicas: g.Replicas, Members: g.TargetNodes(), Leader: g.Preferred,
		Require: g.Labels.Require, PreferLeader: g.Labels.PreferLeader, Home: g.Home, Usage: usage.Of(g.ID)}
	if !slices.Equal(g.Configured(), g.Target) { // otherwise they need no memory of their own
		one.Voters = g.ConfiguredNodes()
	}
	return one
}
