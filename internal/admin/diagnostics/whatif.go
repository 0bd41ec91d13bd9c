package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// maxOutcomeMoves is the maximum number of changes that an outcome lists.
	maxOutcomeMoves = 1000
	// maxLost is the maximum number of groups that it names as losing their quorum, or their spread over zones.
	maxLost = 100
	// maxAdded is the maximum number of nodes that a question can add.
	maxAdded = 1000
)

func (in *Inspector) whatIf(ctx context.Context, c *catalog.Machine, about api.About) (view.Outcome, error) {
	fail := func(err error) (view.Outcome, error) { return view.Outcome{}, fmt.Errorf("fleet: what if: %w", err) }
	ns := catalog.NamesOf(c.Nodes())
	change, err := changeOf(c, &about.WhatIf, ns)
	if err != nil {
		return fail(err)
	}
	input, err := in.placementInput(c)
	if err != nil {
		return fail(err)
	}
	if q := about.WhatIf.Groups; q != nil {
		if change.Groups, err = in.changedGroups(ctx, c, input.Groups, q); err != nil {
			return fail(err)
		}
	}
	o := input.WhatIf(change)
	if len(o.UnknownZones) > 0 {
		return fail(fmt.Errorf("no node is in zone %q: %w", o.UnknownZones[0], group.ErrInvalidArgument))
	}
	v := view.Outcome{Moves: []view.PlannedMove{}, Groups: len(o.Targets), MembersMoved: o.MembersMoved, LeadersMoved: o.LeadersMoved, BytesMoved: o.BytesMoved,
		Before: viewSkew(o.Before, ns), After: viewSkew(o.After, ns), LoseQuorum: groupNames(o.LosesQuorum, c), LoseSpread: groupNames(o.LosesSpread, c),
		QuorumsLost: len(o.LosesQuorum), SpreadsLost: len(o.LosesSpread), Problems: []view.Problem{}}
	for _, t := range o.Targets[:min(len(o.Targets), maxOutcomeMoves)] {
		if g, ok := c.GroupByID(t.Group); ok {
			v.Moves = append(v.Moves, plannedMove(c, g, &t, ns))
		}
	}
	v.Problems = append(v.Problems, placementProblems(o.Problems, c, ns)...)
	in.tellRisks(ctx, &v, c, &change, ns)
	b, err := in.balance(ctx, c, api.About{})
	if pause := planner.PauseIn(c.Settings()); pause != nil && v.Held == "" {
		v.Held = pause.Describe("moves are paused")
	}
	if err == nil && b.PerMinute > 0 && v.Held == "" {
		v.ETA = math.Round(float64(v.Groups) / b.PerMinute * 60)
	}
	return v, nil
}

// changeOf converts a question for package placement, and names the nodes that it adds.
func changeOf(c *catalog.Machine, q *view.WhatIf, ns catalog.Names) (placement.Change, error) {
	invalid := func(format string, args ...any) error {
		return fmt.Errorf(format+": %w", append(args, group.ErrInvalidArgument)...)
	}
	change := placement.Change{ZonesDown: q.ZoneDown}
	set := make(map[ident.NodeID]placement.Node)
	find := func(name string) (placement.Node, error) {
		found, err := c.FindNode(name)
		if err != nil {
			return placement.Node{}, err
		}
		if s, ok := set[found.ID]; ok {
			return s, nil
		}
		return placement.Node{ID: found.ID, Zone: found.Zone, Weight: found.Weight, State: found.State, Labels: found.Labels, Types: found.Types}, nil
	}
	for _, name := range q.Remove {
		node, err := find(name)
		if err != nil {
			return change, err
		}
		change.Remove = append(change.Remove, node.ID)
	}
	for _, name := range q.Drain {
		node, err := find(name)
		if err != nil {
			return change, err
		}
		node.State = placement.Draining
		set[node.ID] = node
	}
	for name, weight := range q.Weights {
		if weight < 1 || weight > placement.MaxWeight {
			return change, invalid("the weight of node %q is %d: give 1 to %d", name, weight, placement.MaxWeight)
		}
		node, err := find(name)
		if err != nil {
			return change, err
		}
		node.Weight = weight
		set[node.ID] = node
	}
	change.Set = slices.Collect(maps.Values(set))
	added := 0
	for _, a := range q.Add {
		weight, number := cmp.Or(a.Weight, 1), cmp.Or(a.Count, 1)
		if weight < 1 || weight > placement.MaxWeight || number < 1 || number > maxAdded-added {
			return change, invalid("%d nodes of weight %d are to be added: give 1 to %d nodes in all, each of weight 1 to %d", number, weight, maxAdded, placement.MaxWeight)
		}
		for range number {
			added++
			id := ident.NodeID(added)
			for _, taken := c.Node(id); taken; _, taken = c.Node(id) {
				id += maxAdded
			}
			ns[id] = fmt.Sprintf("new-%d", added)
			change.Set = append(change.Set, placement.Node{ID: id, Zone: a.Zone, Weight: weight, State: placement.Active, Labels: placement.LabelsOf(a.Labels)})
		}
	}
	if len(change.Set)+len(change.Remove)+len(change.ZonesDown) == 0 && q.Groups == nil {
		return change, invalid("nothing is asked: name nodes to remove, drain, add or weigh, a zone that is down, or groups that change")
	}
	return change, nil
}

// changedGroups returns the groups that a question selects, with their new settings.
func (in *Inspector) changedGroups(
	ctx context.Context, c *catalog.Machine, groups []placement.Group, q *view.WhatIfGroups,
) ([]placement.Group, error) {
	if q.Name != "" {
		g, ok := c.Find(q.Name)
		if !ok {
			var err error
			if g, err = in.Router.GroupNow(ctx, q.Name); err != nil {
				return nil, err
			}
		}
		if err := g.CheckUsed(); err != nil {
			return nil, err
		}
	}
	if q.Replicas < 0 || q.Replicas > catalog.MaxReplicas || q.Replicas == 0 && !q.SetPlacement {
		return nil, fmt.Errorf("%d replicas: give 1 to %d: %w", q.Replicas, catalog.MaxReplicas, group.ErrInvalidArgument)
	}
	var changed []placement.Group
	for _, g := range groups {
		if known, ok := c.GroupByID(g.ID); ok && (q.Name == "" || q.Name == g.Name) && strings.HasPrefix(g.Name, q.Prefix) && (q.Type == "" || q.Type == known.Type) {
			if q.Replicas != 0 {
				g.Replicas = q.Replicas
			}
			if q.SetPlacement {
				g.Require, g.PreferLeader = placement.LabelsOf(q.Require), placement.LabelsOf(q.PreferLeader)
			}
			changed = append(changed, g)
		}
	}
	return changed, nil
}

func groupNames(ids []ident.GroupID, c *catalog.Machine) []string {
	out := []string{}
	for _, id := range ids[:min(len(ids), maxLost)] {
		if g, ok := c.GroupByID(id); ok {
			out = append(out, g.Name)
		}
	}
	slices.Sort(out)
	return out
}

// maxExplained is the most used groups of a plan that is made for an operator. Unlike the planner's own, such a plan
// has all groups in memory, and must not exhaust that of the catalog's leader.
const maxExplained = 1_000_000

func (in *Inspector) placementInput(c *catalog.Machine) (placement.Input, error) {
	if used := c.NumGroups(); used > maxExplained {
		return placement.Input{}, fmt.Errorf("the fleet has %d used groups, and this works with at most %d: "+
			"see fleetctl balance status instead: %w", used, maxExplained, catalog.ErrRefused)
	}
	return planner.PlacementInput(c, in.NodeLimits, in.Clock.Now()), nil
}
