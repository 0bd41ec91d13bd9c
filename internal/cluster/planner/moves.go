package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// maxLeads is how many groups may wait for the transfer to a new preferred leader, or as many as there are places. Waiting costs a
// group nothing. Limits.Transfers bounds the transfers themselves.
const maxLeads = 64

// startMoves sets the targets of the current plan that may begin now: the most urgent ones first, and
// as many as may move at a time.
func (p *Planner) startMoves(d *decision) {
	r := d.report
	d.growsUntil = p.growth.until(d.Catalog.NextGroup(), d.Now)
	leadRoom := max(maxLeads, int(p.pace.places)) - d.room.leads
	old := p.tracker.plan == nil || p.tracker.stale
	next := p.nextLook()
	if old {
		next = p.nextPlan()
	}
	if next.After(d.Now) && p.last != nil {
		d.wakeAt(next)
		r.continueFrom(p.last)
		r.Left = d.room.members + r.waiting
		p.continuePlan(d, leadRoom)
		if p.tracker.separates {
			r.Left = max(1, r.Left) // only the next plan shows whether the fleet is balanced
		}
		return
	}
	if old {
		p.planned, p.plannedAt = true, d.Now
		p.tracker.discardPlan()
	} else {
		p.looked, p.lookedAt = true, d.Now
	}
	plan := p.tracker.best(d)
	if plan == nil {
		p.plannedAt = time.Time{}
		d.wakeAt(d.Now)
		if p.last != nil {
			r.continueFrom(p.last)
		}
		r.Left = max(1, d.room.members+r.waiting) // a node with members is lost
		return
	}
	r.Problems = plan.Problems
	p.tracker.next = len(plan.Targets)
	left, begun := 0, 0  // groups that should move members but do not move yet, and those of them that begin now
	membersLeft := false // members move now or soon, so leaders wait
	lastHold := make(map[placement.Kind]Hold)
	for i, t := range plan.Targets {
		g, ok := d.Catalog.GroupByID(t.Group)
		if !ok || d.taken[t.Group] || len(t.Members) == 0 {
			continue // a group that no node can take stays where it is
		}
		kind := t.Cause.Kind
		lead := kind == placement.Lead
		moves := g.Settled != g.Epoch && g.Cause.Kind != placement.Lead // to an earlier target
		begins := !lead && !moves
		hold := d.hold(g, kind)
		switch {
		case hold != "":
		case lead && membersLeft && !t.ForLoad:
			hold = HeldAfterMembers
		case lead && leadRoom <= 0, begins && !d.takeRoom(g, kind):
			hold = HeldMoveLimit
		}
		r.Queue[kind]++
		if !lead {
			membersLeft = membersLeft || hold != HeldCooldown && hold != HeldMoving && hold != HeldNoQuorum
			if !moves || d.stalled[t.Group] {
				left++
			}
		}
		delete(d.stalled, t.Group)
		if hold != "" {
			p.tracker.next = min(p.tracker.next, i)
			r.Held[hold]++
			lastHold[kind] = hold
			continue
		}
		switch {
		case lead:
			leadRoom--
		case begins:
			begun++
		}
		d.target(d.newTarget(g, t))
		r.begun[kind]++
	}
	for kind, groups := range plan.Omitted {
		r.Queue[kind] += groups
		r.Held[cmp.Or(lastHold[kind], HeldMoveLimit)] += groups
		if kind != placement.Lead {
			left += groups
		}
	}
	p.tracker.separates = r.Queue[placement.Copyset] > 0
	p.tracker.urgent = p.tracker.urgent || r.begun[placement.Copyset] > 0 ||
		len(plan.Omitted) > 0 && p.tracker.next == len(plan.Targets)
	if stalled := len(d.stalled); stalled > 0 {
		r.Held[HeldNoQuorum] += stalled
		left += stalled
	}
	r.Left, r.waiting = d.room.members+left, left-begun
	p.awaitCooldown(d, plan)
}

// continuePlan begins the next moves of a plan although some groups have changed since: a plan of very many groups takes long, and after
// the loss of a node most of them move. Groups that have changed wait for the next plan.
func (p *Planner) continuePlan(d *decision, leadRoom int) {
	t := &p.tracker
	if t.plan == nil || (d.pause != nil || d.safetyHold != "") && len(d.departures) == 0 {
		return
	}
	for ; t.next < len(t.plan.Targets); t.next++ {
		next := t.plan.Targets[t.next]
		lead := next.Cause.Kind == placement.Lead
		if lead && (leadRoom <= 0 || d.report.Left > 0) {
			return
		}
		g, ok := d.Catalog.GroupByID(next.Group)
		if !ok || t.changed[g.ID] || d.taken[g.ID] || len(next.Members) == 0 || d.hold(g, next.Cause.Kind) != "" {
			continue
		}
		if !lead && !d.takeRoom(g, next.Cause.Kind) {
			for _, later := range t.plan.Targets[t.next+1:] {
				if later.Cause.Kind == placement.Lead || !d.room.await(later.Group) {
					break
				}
			}
			return
		}
		d.target(d.newTarget(g, next))
		d.report.begun[next.Cause.Kind]++
		if lead && d.report.Held[HeldAfterMembers] > 0 {
			lower(d.report.Held, HeldAfterMembers, 1)
		} else {
			lower(d.report.Held, HeldMoveLimit, 1)
		}
		if lead {
			leadRoom--
			continue
		}
		d.report.waiting = max(0, d.report.waiting-1)
	}
	t.urgent = t.urgent || d.report.waiting > 0 || len(t.plan.Omitted) > 0 // those that had to wait
}

// awaitCooldown removes unbalanced nodes from the problems while a group is in cooldown, because a
// move of that group may solve them. It asks for another decision when the first cooldown ends.
func (p *Planner) awaitCooldown(d *decision, plan *placement.Part) {
	if p.tracker.cooldownUntil == 0 {
		return
	}
	until := time.Unix(0, p.tracker.cooldownUntil)
	if d.limits.Partners > 0 { // any group that may move again can help to end a partnership
		d.wakeAtLog(until)
	}
	left := slices.DeleteFunc(slices.Clone(plan.Problems), func(p placement.Problem) bool { return p.Kind == placement.NodeUnbalanced })
	if len(left) < len(plan.Problems) || plan.AwaitsCooldown {
		d.report.Problems = left
		d.report.cooldown(d.local(until))
		d.wakeAtLog(until)
	}
}

func (d *decision) newTarget(g *catalog.Group, t placement.Target) catalog.Target {
	next := catalog.Target{Group: t.Group, IfEpoch: g.Epoch, Members: t.Members, Preferred: t.Leader, Cause: t.Cause}
	if k := t.Cause.Kind; k == placement.Balance || k == placement.Room || k == placement.Size || t.ForLoad {
		next.Cooldown = int64(d.limits.Cooldown)
	}
	return next
}

// hold returns what keeps a group from moving now, apart from the number of moves.
func (d *decision) hold(g *catalog.Group, kind placement.Kind) Hold {
	departure := d.departure(g, kind)
	switch {
	case d.pause != nil && departure != catalog.Leaving:
		return HeldPaused
	case d.safetyHold != "" && departure == catalog.Unhurried && !requested(kind) &&
		!(kind == placement.Repair && d.forgot(g)):
		return HeldForSafety
	case d.lacksQuorum(g):
		return HeldNoQuorum
	case g.Unconfirmed:
		return HeldMoving // a recovered catalog takes no target until the group has reported its members
	case departure != catalog.Unhurried && (g.Settled == g.Epoch || g.Cause.Kind == placement.Lead):
		return "" // a deadline waits neither for a cooldown nor for a transfer to the preferred leader
	case g.Settled != g.Epoch && (kind != placement.Repair || !d.hopeless(g)):
		return HeldMoving // one change of a group at a time, unless the current one can never end
	case d.inCooldown(g, kind):
		return HeldCooldown
	case kind == placement.Lead && d.keepsLeader(g):
		d.wakeAt(d.growsUntil)
		d.report.cooldown(d.growsUntil)
		return HeldCooldown
	case !urgent(kind) && d.stableFrom.After(d.log):
		d.wakeAtLog(d.stableFrom)
		return HeldStabilizing
	}
	return ""
}

// urgent reports whether a move does not wait for stable nodes: members are missing, a disk fills up, or an
// operator asked for it.
func urgent(k placement.Kind) bool {
	return k == placement.Create || k == placement.Repair || k == placement.Room || requested(k)
}

// requested reports whether an operator asked for a move. The safety hold does not stop it.
func requested(k placement.Kind) bool { return k == placement.Drain || k == placement.Resize }

// inCooldown reports whether a group must not change yet. After a move for balance, only urgent
// changes and changes of the leader are allowed. After a failed move no change is allowed, except one
// that replaces a dead node of the target. This cooldown becomes longer with each failure, but a
// repair never waits longer than after the first one.
func (d *decision) inCooldown(g *catalog.Group, kind placement.Kind) bool {
	until := time.Unix(0, g.CooldownUntil)
	switch {
	case g.CooldownUntil == 0 || (urgent(kind) || kind == placement.Lead || kind == placement.Relabel) && !g.Back || kind == placement.Repair && d.hopeless(g):
		return false
	case g.Back && kind == placement.Repair:
		if first := time.Unix(0, g.Since).Add(d.limits.StuckAfter); first.Before(until) {
			until = first
		}
	}
	if !until.After(d.log) {
		return false
	}
	d.wakeAtLog(until)
	d.report.cooldown(d.local(until))
	return true
}

// hopeless reports whether a group waits for a node that is dead or unknown: its move ends
// only with another target.
func (d *decision) hopeless(g *catalog.Group) bool {
	return slices.ContainsFunc(g.Target, func(m catalog.Member) bool { return d.lost(m.Node) })
}

// lost reports whether a node is dead or unknown.
func (d *decision) lost(id ident.NodeID) bool {
	node, known := d.node(id)
	return !known || node.State == placement.Dead
}

// unknown reports whether a node has been dropped from the catalog. An old target can still name it, but a new one must not.
func (d *decision) unknown(id ident.NodeID) bool {
	_, known := d.node(id)
	return !known
}

// forgot reports whether an operator forgot a node of a group, and so asked to replace it.
func (d *decision) forgot(g *catalog.Group) bool {
	return slices.ContainsFunc(g.Target, func(m catalog.Member) bool {
		node, known := d.node(m.Node)
		return known && node.Forgotten
	})
}

// node finds a node; they are sorted by identifier.
func (d *decision) node(id ident.NodeID) (*catalog.Node, bool) {
	at, found := slices.BinarySearchFunc(d.nodes, id, func(n catalog.Node, id ident.NodeID) int { return cmp.Compare(n.ID, id) })
	if !found {
		return nil, false
	}
	return &d.nodes[at], true
}

// hearsNoQuorum reports whether gossip hears no majority of a group's voters. Then no step of a move is possible.
func (d *decision) hearsNoQuorum(g *catalog.Group) bool { return lacksMajority(g, d.hears) }

// lacksQuorum reports whether a new target would only hide the loss of a group's majority. That includes voters that
// gossip hears again while the catalog still lists them as lost, as in placement.
func (d *decision) lacksQuorum(g *catalog.Group) bool {
	return d.hearsNoQuorum(g) || lacksMajority(g, func(id ident.NodeID) bool { return !d.lost(id) })
}

// lacksMajority reports whether a group has voters, and at most half of them count.
func lacksMajority(g *catalog.Group, counts func(ident.NodeID) bool) bool {
	n := 0
	for _, m := range g.Configured() {
		if counts(m.Node) {
			n++
		}
	}
	return len(g.Configured()) > 0 && 2*n <= len(g.Configured())
}

// onTheMove counts the groups whose target is not reached: those that get other members, and those
// that only get another preferred leader. It does not count groups without a quorum, because they
// cannot move before their voters are back. Those with other members are added to d.stalled. It calls each for those that count as members.
func (d *decision) onTheMove(t *tracker, each func(*catalog.Group)) (members, leads int) {
	for id, g := range t.moving {
		switch lead := g.Cause.Kind == placement.Lead; {
		case d.lacksQuorum(g):
			if !lead {
				d.stalled[id] = true
			}
		case lead:
			leads++
		default:
			members++
			each(g)
		}
	}
	return members, leads
}
