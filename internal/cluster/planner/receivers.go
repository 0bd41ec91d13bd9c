package planner

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Gossip needs many seconds to miss a crashed node, and the fleet waits minutes before it gives the node up. Moves
// cannot wait that long for their receiver. Plans choose no node that does not answer, and a move toward such a node
// gets another target.

// redirectAfter is how long a move waits for a receiver that is unavailable.
const redirectAfter = 2 * time.Second

// answers reports whether a node is heard and sends heartbeats.
func (d *decision) answers(id ident.NodeID) bool { return d.hears(id) && !d.Hearing[id].Silent }

// plannedNodes returns the nodes for a plan, in which those that are silent are already suspect.
func (d *decision) plannedNodes() []placement.Node {
	nodes := placementNodes(d.nodes, d.log.UnixNano(), d.limits.TrustAfter)
	for i := range nodes {
		if n := &nodes[i]; n.State == placement.Active && (d.Hearing[n.ID].Silent || d.unavailable[n.ID]) {
			n.State = placement.Suspect
		}
	}
	return nodes
}

// findUnavailable sets d.unavailable to the nodes that have not answered, or have been departing, for redirectAfter.
func (p *Planner) findUnavailable(d *decision) {
	before := p.unavailableSince
	p.unavailableSince, d.unavailable = make(map[ident.NodeID]time.Time), make(map[ident.NodeID]bool)
	for i := range d.nodes {
		node := &d.nodes[i]
		if d.answers(node.ID) && d.departures[node.ID] == catalog.Unhurried {
			continue
		}
		if !d.answers(node.ID) && (node.State == placement.Active || node.State == placement.Suspect) {
			d.report.Silent = append(d.report.Silent, node.ID)
		}
		since, known := before[node.ID]
		if !known {
			since = d.Now
		}
		p.unavailableSince[node.ID] = since
		if d.Now.Sub(since) >= redirectAfter {
			d.unavailable[node.ID] = true
		}
	}
}

// redirect gives a moving group another target if one of its receivers is unavailable, and reports whether it has. The
// other receivers keep their copies. If no node can take over, the member stays where it is. The group is not at fault,
// so it gets no cooldown.
func (d *decision) redirect(g *catalog.Group) bool {
	isUnavailable := func(m catalog.Member) bool { return d.unavailable[m.Node] && !slices.Contains(g.Configured(), m) }
	if !slices.ContainsFunc(g.Target, isUnavailable) || len(g.Configured()) == 0 || d.paused(g) || d.lacksQuorum(g) {
		return false
	}
	if d.log.Sub(time.Unix(0, g.Since)) < redirectAfter {
		return false
	}
	if d.safetyHold != "" && !requested(g.Cause.Kind) && d.departures.of(g) == catalog.Unhurried {
		d.takeBack(g, 0) // the hold allows no other move, but a drain may need the slot
		return d.taken[g.ID]
	}
	t, ok := d.targetWithout(g, isUnavailable)
	if ok {
		d.target(t)
	}
	return ok
}

// bypassLagging replaces the receivers of a hurried move that answer but make no progress, and reports whether it has.
// They may only be overloaded, so the move goes on unless other nodes can take their place.
func (d *decision) bypassLagging(g *catalog.Group) bool {
	lags := func(m catalog.Member) bool {
		return slices.Contains(d.Lagging[g.ID], m.Node) && !slices.Contains(g.Configured(), m)
	}
	if !slices.ContainsFunc(g.Target, lags) {
		return false
	}
	t, ok := d.targetWithout(g, lags)
	if !ok || len(t.Members) < len(g.Target) ||
		slices.ContainsFunc(t.Members, func(id ident.NodeID) bool { return d.departures[id] != catalog.Unhurried }) {
		return false
	}
	d.target(t)
	return true
}

// targetWithout plans a moving group again without some of its receivers.
func (d *decision) targetWithout(g *catalog.Group, isUnavailable func(catalog.Member) bool) (catalog.Target, bool) {
	isUnfit := func(id ident.NodeID) bool {
		m, known := g.MemberOn(id)
		return known && isUnavailable(m) || slices.Contains(d.Damaged[g.ID], m) ||
			g.Cause.Kind == placement.Damaged && g.Cause.From == id
	}
	from := placementGroup(g, d.Catalog.Usage())
	from.Members = nil
	for _, m := range slices.Concat(g.Configured(), g.Target) {
		if !isUnfit(m.Node) && !slices.Contains(from.Members, m.Node) {
			from.Members = append(from.Members, m.Node)
		}
	}
	t, changed := d.planOne(from, isUnfit)
	if !changed {
		t = placement.Target{Members: from.Members, Leader: from.Leader}
	}
	if len(t.Members) == 0 || len(t.Members) > g.Replicas || slices.ContainsFunc(t.Members, d.unknown) {
		return catalog.Target{}, false // placement leaves a group alone if most of its members are dead or damaged
	}
	if !slices.Contains(t.Members, t.Leader) {
		t.Leader = 0
	}
	cause := placement.Cause{Kind: g.Cause.Kind, From: g.Cause.From, To: t.Cause.To}
	return catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Members: t.Members, Preferred: t.Leader, Cause: cause}, true
}
