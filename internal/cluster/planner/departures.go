package planner

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// A node that is about to stop takes its remaining replicas along, so moving them matters more than the latency of
// calls. These moves are hurried: they begin first, in slots of their own, which neither slow calls nor other moves can
// take away.

const (
	// hurriedPlaces is the least number of places for hurried moves, and leavingPlaces the same while a node leaves for
	// good. With more places, more moves share each sync, but calls wait in longer queues.
	hurriedPlaces = 256
	leavingPlaces = 640
	// hurriedBatched is how many hurried groups move in batches at a time. If their batches fail, they all move one by
	// one.
	hurriedBatched = 3 * lumpGroups
	// hurriedStuckAfter is how long a hurried move may make no progress before it gets other receivers, if there are any.
	hurriedStuckAfter = 10 * time.Second
	// hurriedRemeasure is how soon the nodes are asked again for sizes that they have not given. Few groups of unknown
	// size move at a time.
	hurriedRemeasure = 2 * time.Second
	// hurriedTrust limits Limits.TrustAfter while a node leaves for good. Even a node that has just restarted is safer
	// than that one.
	hurriedTrust = 2 * time.Second
)

// departures has the nodes that are in a hurry to get rid of their replicas.
type departures map[ident.NodeID]catalog.Departure

// findDepartures sets d.departures. The deadline of a node that has stopped is over, but a node that has left for good
// stays urgent, because its groups have lost a replica.
func (d *decision) findDepartures() {
	d.departures = make(departures)
	for i := range d.nodes {
		node := &d.nodes[i]
		switch how := node.Departure(); {
		case how == catalog.Unhurried, d.Catalog.NumHosted(node.ID) == 0:
		case how == catalog.Leaving:
			d.departures[node.ID], d.limits.TrustAfter = how, min(d.limits.TrustAfter, hurriedTrust)
		case d.hears(node.ID):
			d.departures[node.ID] = how
		}
	}
}

// among returns the most urgent departure among the nodes of some members.
func (ds departures) among(members []catalog.Member) (how catalog.Departure) {
	for _, m := range members {
		how = max(how, ds[m.Node])
	}
	return how
}

// places returns the least number of places for hurried moves.
func (ds departures) places() int {
	for _, how := range ds {
		if how == catalog.Leaving {
			return leavingPlaces
		}
	}
	return hurriedPlaces
}

// of returns the most urgent departure among the nodes that have a replica of a group, or are getting one.
func (ds departures) of(g *catalog.Group) catalog.Departure {
	return max(ds.among(g.Configured()), ds.among(g.Target))
}

// departure returns the departure that a change of a group serves.
func (d *decision) departure(g *catalog.Group, kind placement.Kind) catalog.Departure {
	if kind != placement.Drain && kind != placement.Repair && kind != placement.Damaged {
		return catalog.Unhurried
	}
	return d.departures.among(g.Configured())
}

// hurries reports whether a change uses the slots for hurried moves. Only a node that leaves for good overrides an
// operator's limit.
func (d *decision) hurries(g *catalog.Group, kind placement.Kind) bool {
	how := d.departure(g, kind)
	return how == catalog.Leaving || how == catalog.Stopping && d.limits.Moves == 0
}

// paused reports whether a pause keeps a group from getting other members.
func (d *decision) paused(g *catalog.Group) bool {
	return d.pause != nil && d.departures.of(g) != catalog.Leaving
}

// hurriedFirst moves the hurried targets to the front of a plan, and keeps the order otherwise.
func (d *decision) hurriedFirst(targets []placement.Target) []placement.Target {
	if len(d.departures) == 0 {
		return targets
	}
	var hurried, others []placement.Target
	for _, t := range targets {
		if g, ok := d.Catalog.GroupByID(t.Group); ok && d.hurries(g, t.Cause.Kind) {
			hurried = append(hurried, t)
		} else {
			others = append(others, t)
		}
	}
	return slices.Concat(hurried, others)
}

// takeRoom reports whether a group may begin to move, and gives it a slot if so.
func (d *decision) takeRoom(g *catalog.Group, kind placement.Kind) bool {
	return d.room.take(d.room.poolFor(d.hurries(g, kind)), g.ID)
}
