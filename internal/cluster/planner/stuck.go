package planner

import (
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// A move can be stuck although every node is alive: the new node does not have the group's type, its
// member failed, or it is too slow for the writes of the group. Such a move would count against the
// limit of moves forever. So a move without progress for Limits.StuckAfter is taken back. The group is
// then in cooldown for the same time, which doubles with each failure.

// progress is what is known about a late move.
type progress struct {
	epoch     uint64
	inspected time.Time // when its leader was last asked
	since     time.Time // last progress
	lag       uint64    // smallest lag so far
	known     bool      // whether lag is set
}

const (
	// A move is late after half of Limits.StuckAfter. Then its leader is asked for progress
	// every eighth of it.
	lateAfter    = 2
	inspectEvery = 8
	// minInspections is how often a new planner asks before it takes a move back. It needs two
	// answers to compare, and one may be lost.
	minInspections = 3
	// maxDoublings bounds the cooldown: 32 times the first one.
	maxDoublings = 5
)

// InspectEvery returns how often the progress of a late move is asked for.
func (l *Limits) InspectEvery() time.Duration { return l.StuckAfter / inspectEvery }

// takeBackStuck asks for the progress of late moves, and takes back those that make none.
func (p *Planner) takeBackStuck(d *decision) {
	stuckAfter := d.limits.StuckAfter
	d.takeBackOverfilling(p.tracker.moving)
	late := make(map[ident.GroupID]progress)
	for _, id := range slices.Sorted(maps.Keys(p.tracker.moving)) {
		g := p.tracker.moving[id]
		if g.Cause.Kind == placement.Lead {
			continue // it has its members, and waits for a transfer
		}
		if d.taken[id] {
			continue // a damaged member of its target is replaced, or it was taken back already
		}
		if d.shrinkOtherwise(g) || d.redirect(g) {
			continue
		}
		began := time.Unix(0, g.Since)
		limit, hurried := stuckAfter, d.hurries(g, placement.Drain) // a departure also waits for an earlier move
		if hurried {
			limit = min(stuckAfter, hurriedStuckAfter)
		}
		if at := began.Add(limit / lateAfter); at.After(d.log) {
			d.wakeAtLog(at)
			continue
		}
		l, seen := p.progress[id]
		if seen = seen && l.epoch == g.Epoch; !seen {
			l = progress{epoch: g.Epoch, since: began}
			if earliest := p.began.Add(minInspections*stuckAfter/inspectEvery - stuckAfter); l.since.Before(earliest) {
				l.since = earliest
			}
		}
		if d.lacksQuorum(g) {
			l.since = d.log // without a quorum, a missing progress does not count
		}
		if d.Copying[id] {
			l.since, l.known = d.log, false // the lag grows until the copy is installed
		}
		if lag, ok := d.Lag[id]; ok {
			if l.known && lag < l.lag {
				l.since = d.log
			}
			if !l.known || lag < l.lag {
				l.lag, l.known = lag, true
			}
		}
		if hurried && seen && d.log.Sub(l.since) >= limit && !d.paused(g) && d.bypassLagging(g) {
			continue
		}
		// A hopeless move is not taken back here, because a plan gives it a new target.
		if seen && !l.since.Add(stuckAfter).After(d.log) && !d.paused(g) && !d.hopeless(g) {
			d.takeBack(g, stuckAfter<<min(g.Failures, maxDoublings))
			continue
		}
		if next := l.inspected.Add(limit / inspectEvery); !next.After(d.log) {
			l.inspected = d.log
			d.Inspect = append(d.Inspect, id)
		}
		d.wakeAtLog(l.inspected.Add(limit / inspectEvery))
		late[id] = l
	}
	p.progress = late
}

// shrinkOtherwise corrects the target of a group that shrinks, if it was chosen before gossip missed one of its nodes. The leader refuses
// to go there if that would cost the quorum. So members that are heard stay instead. It reports whether it has set a target.
func (d *decision) shrinkOtherwise(g *catalog.Group) bool {
	if g.Cause.Kind != placement.Resize || g.Back || len(g.Target) >= len(g.Configured()) || d.pause != nil || d.lacksQuorum(g) {
		return false
	}
	if slices.ContainsFunc(g.TargetNodes(), d.unknown) {
		return false // a repair gives it a new target
	}
	is := func(id ident.NodeID, state placement.State) bool {
		node, known := d.node(id)
		return known && node.State == state
	}
	t := catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Members: g.TargetNodes(), Preferred: g.Preferred, Cause: g.Cause}
	spare := slices.DeleteFunc(d.intactNodes(g), func(id ident.NodeID) bool {
		return slices.Contains(t.Members, id) || !is(id, placement.Active)
	})
	changed := false
	for i, id := range t.Members {
		if len(spare) == 0 || d.hears(id) || !is(id, placement.Suspect) {
			continue
		}
		if t.Preferred == id {
			t.Preferred = spare[0]
		}
		t.Members[i], t.Cause.From, spare, changed = spare[0], id, spare[1:], true
	}
	if changed {
		d.target(t)
	}
	return changed
}

// takeBack sets a group's target back to the members that it has. If one of their nodes was lost
// meanwhile, another node takes its place, but not a new node of the stuck target. If there is no
// other node, the move continues.
func (d *decision) takeBack(g *catalog.Group, cooldown time.Duration) {
	t := catalog.Target{Group: g.ID, IfEpoch: g.Epoch, Back: true, Cooldown: int64(cooldown), Cause: placement.Cause{Kind: g.Cause.Kind}}
	for _, m := range g.Configured() {
		if d.lost(m.Node) {
			continue
		}
		t.Members = append(t.Members, m.Node)
		if m.Node == g.Preferred {
			t.Preferred = g.Preferred
		}
	}
	if len(t.Members) < len(g.Configured()) {
		remaining := len(t.Members)
		from := placementGroup(g, d.Catalog.Usage())
		from.Members, from.Leader = t.Members, t.Preferred
		next, ok := d.planOne(from, func(id ident.NodeID) bool {
			return slices.Contains(g.TargetNodes(), id) && !slices.Contains(t.Members, id)
		})
		if !ok || len(next.Members) <= remaining {
			return
		}
		t.Members, t.Preferred = next.Members, next.Leader
	}
	if len(t.Members) > 0 {
		d.target(t)
	}
}

// planOne returns the target that placement would choose for one group if some nodes were dead.
func (d *decision) planOne(g placement.Group, dead func(ident.NodeID) bool) (placement.Target, bool) {
	in := placement.Input{
		Nodes: d.plannedNodes(), Groups: []placement.Group{g}, Policy: d.limits.policy(d.Catalog.Usage()),
	}
	in.Groups[0].InCooldown = g.Usage != placement.Usage{} // one group says nothing about the balance of bytes and calls
	d.leaveRoom(in.Nodes, &g)
	for i := range in.Nodes {
		if dead(in.Nodes[i].ID) {
			in.Nodes[i].State = placement.Dead
		}
	}
	plan := placement.PlanSubset(in.Nodes, slices.Values(in.Groups), Sharing(d.Catalog, in.Policy), in.Policy, 1, d.waits)
	if len(plan.Targets) > 0 {
		return plan.Targets[0], true
	}
	return placement.Target{}, false
}
