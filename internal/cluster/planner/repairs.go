package planner

import (
	"iter"
	"maps"
	"slices"
	"time"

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
	for i := range nodes {
		n := &nodes[i]
		if n.State == placement.Dead && d.Catalog.NumHosted(n.ID) > 0 {
			dead = append(dead, n.ID)
		}
		if _, recorded := room.usage.Disks[n.ID]; recorded {
			n.Disk.Space -= room.used(n.ID) // the plan does not see the other groups
		}
	}
	records := d.Catalog.EachOnAny(dead)
	groups := func(yield func(placement.Group) bool) {
		for g := range records {
			one := placementGroup(g, room.usage)
			one.InCooldown = true // so that no other member moves for balance
			if slices.ContainsFunc(dead, g.HostedBy) && !yield(one) {
				return
			}
		}
	}
	plan := placement.PlanSubset(nodes, groups, Sharing(d.Catalog, in.Policy), in.Policy, planned, d.waits)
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

const (
	// A plan of all groups looks for the loss of a node after each lossCheckGroups of them.
	lossCheckGroups = 1 << 16
	// lossDecidedWithin is how long such plans give way to a node that is overdue. Other nodes may still hear it.
	lossDecidedWithin = 10 * time.Second
)

// untilLoss yields groups until a node is lost, so that its repairs need not wait for a long plan. It then sets
// d.interrupted, and the plan is worthless.
func (d *decision) untilLoss(groups iter.Seq[placement.Group]) iter.Seq[placement.Group] {
	read := 0
	return func(yield func(placement.Group) bool) {
		for g := range groups {
			read++
			d.interrupted = d.interrupted || read%lossCheckGroups == 0 && d.losesNode()
			if d.interrupted || !yield(g) {
				return
			}
		}
	}
}

// losesNode reports whether an operator has given up a node during this decision, or the planner should do so now.
func (d *decision) losesNode() bool {
	return slices.ContainsFunc(d.nodes, func(was catalog.Node) bool {
		is, _ := d.Catalog.Node(was.ID)
		if was.State == placement.Dead || d.Catalog.NumHosted(was.ID) == 0 {
			return false
		}
		if is.State == placement.Dead {
			return true
		}
		if d.hears(was.ID) || d.Clock == nil {
			return false
		}
		overdue := d.Clock().Sub(d.purgeTime(&was))
		return overdue >= 0 && overdue < lossDecidedWithin
	})
}
