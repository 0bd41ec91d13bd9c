package planner

import (
	"iter"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// repairsAloneFrom is the number of groups from which a plan of all of them would delay repairs by many seconds.
const repairsAloneFrom = 1 << 20

// planRepairs plans only the groups of dead nodes, and spreads their new members evenly. Balance is left to the next
// plan of all groups. It returns nil if no such repair can begin, or if a departing node cannot wait for them.
func (d *decision) planRepairs(in placement.Input) *placement.Part {
	if len(d.departures) > 0 {
		return nil
	}
	nodes, room := slices.Clone(in.Nodes), RoomIn(d.Catalog)
	var dead []ident.NodeID
	var records []iter.Seq[*catalog.Group]
	for i := range nodes {
		n := &nodes[i]
		if n.State == placement.Dead && d.Catalog.NumHosted(n.ID) > 0 {
			dead, records = append(dead, n.ID), append(records, d.Catalog.EachOn(n.ID))
		}
		if _, recorded := room.usage.Disks[n.ID]; recorded {
			n.Disk.Space -= room.used(n.ID) // the plan does not see the other groups
		}
	}
	groups := func(yield func(placement.Group) bool) {
		for i, onNode := range records {
			for g := range onNode {
				one := placementGroup(g, room.usage)
				one.InCooldown = true // so that no other member moves for balance
				if slices.IndexFunc(dead, g.HostedBy) == i && !yield(one) {
					return
				}
			}
		}
	}
	plan := placement.PlanPart(nodes, groups, in.Policy, planned, d.waits)
	plan.Targets = slices.DeleteFunc(plan.Targets, func(t placement.Target) bool {
		return t.Cause.Kind != placement.Repair || t.Cause.To == 0
	})
	if !slices.ContainsFunc(plan.Targets, func(t placement.Target) bool { return !d.waits(t.Group, t.Cause.Kind) }) {
		return nil
	}
	maps.DeleteFunc(plan.Omitted, func(kind placement.Kind, _ int) bool { return kind != placement.Repair })
	plan.Problems = slices.DeleteFunc(plan.Problems, func(p placement.Problem) bool {
		return p.Kind != placement.NoQuorum
	})
	return &plan
}
