package planner

import (
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// If members of a group are damaged again and again, as by a bad disk or a command that is not deterministic, the pause between two
// replacements doubles from firstRebuildPause to longestRebuildPause. It begins anew after twice the longest pause.
const (
	firstRebuildPause   = 10 * time.Second
	longestRebuildPause = time.Hour
)

// rebuild is the last replacement of a damaged member of a group.
type rebuild struct {
	member ident.MemberID
	at     time.Time
	pause  time.Duration // before another member is replaced
}

// replaceDamaged sets targets that replace members with damaged data, because such a member never serves again. If another node can take
// the member, the damaged one is removed only after the new one has caught up. If not, the damaged one leaves first, since a node has
// one member of a group. The group is then too small, and a repair gives the same node a new member. It loses nothing meanwhile, because
// the damaged member did not vote either.
func (p *Planner) replaceDamaged(d *decision) {
	if len(d.Damaged) == 0 {
		maps.DeleteFunc(p.rebuilds, func(_ ident.GroupID, r rebuild) bool { return d.Now.Sub(r.at) > 2*longestRebuildPause })
		return
	}
	for _, id := range slices.Sorted(maps.Keys(d.Damaged)) {
		g, ok := d.Catalog.GroupByID(id)
		if !ok || d.taken[id] || d.paused(g) || d.inCooldown(g, placement.Repair) {
			continue // removed, or tried a short while ago
		}
		damaged := d.Damaged[id]
		at := slices.IndexFunc(damaged, func(m catalog.Member) bool { return slices.Contains(g.Target, m) })
		if at < 0 || 2*len(d.intactNodes(g)) <= len(g.Configured()) {
			continue // the damaged members have left the group, or it cannot change its members
		}
		last := p.rebuilds[id]
		another := last.member != damaged[at].ID
		if due := last.at.Add(last.pause); another && last.member != 0 && due.After(d.Now) {
			d.wakeAt(due)
			continue
		}
		// A move to a target with a damaged member may never end, so it is not waited for. It has its place among the moves.
		moving := g.Settled != g.Epoch && g.Cause.Kind != placement.Lead
		if !moving && !d.takeRoom(g, placement.Damaged) {
			continue
		}
		if another {
			if p.rebuilds == nil {
				p.rebuilds = make(map[ident.GroupID]rebuild)
			}
			p.rebuilds[id] = rebuild{damaged[at].ID, d.Now, min(max(2*last.pause, firstRebuildPause), longestRebuildPause)}
		}
		d.target(d.without(g, damaged[at].Node))
	}
}

// intactNodes returns the nodes of a group's current members that are heard and not damaged.
func (d *decision) intactNodes(g *catalog.Group) (nodes []ident.NodeID) {
	for _, m := range g.Configured() {
		if d.hears(m.Node) && !slices.Contains(d.Damaged[g.ID], m) {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// without returns a group's target with another node in the place of the given one. If placement finds none, an intact member that was
// about to leave stays instead. Otherwise, the target gets smaller. It is never empty, because the group has an intact member.
func (d *decision) without(g *catalog.Group, node ident.NodeID) catalog.Target {
	t, ok := d.planOne(placementGroup(g, d.Catalog.Usage()), func(id ident.NodeID) bool {
		m, _ := g.MemberOn(id) // a node that returns to the target gets its old member back
		return id == node || slices.Contains(d.Damaged[g.ID], m) && !slices.Contains(g.Target, m)
	})
	if !ok || len(t.Members) < len(g.Target) || slices.Contains(t.Members, node) {
		t = placement.Target{Group: g.ID, Members: slices.DeleteFunc(g.TargetNodes(), func(id ident.NodeID) bool { return id == node || d.unknown(id) })}
		for _, id := range d.intactNodes(g) {
			if len(t.Members) < len(g.Target) && !slices.Contains(g.TargetNodes(), id) {
				t.Members = append(t.Members, id)
			}
		}
		if slices.Contains(t.Members, g.Preferred) {
			t.Leader = g.Preferred
		}
	}
	t.Cause.Kind, t.Cause.From = placement.Damaged, node
	return d.newTarget(g, t)
}
