package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Operators give groups another configuration, another number of members, and other nodes.

// groupSetting is what a group should have: a number of members, or labels of nodes.
type groupSetting struct{ name, value string }

func membersSetting(name string, replicas int) groupSetting {
	return groupSetting{name, fmt.Sprintf("%d members", replicas)}
}

func labelsSetting(name string, l catalog.Labels) groupSetting {
	return groupSetting{name, "members " + l.String()}
}

func (f *fleetRun) configure() {
	n, c := f.names[f.random.IntN(len(f.names))], f.plan.config
	switch f.random.IntN(5) {
	case 0:
		if f.plan.switchesLeases {
			c = f.plan.drawLease(f.random)
		}
		c.MaxSessions = 100 + f.random.IntN(1000)
		f.actAnywhere(func(ctx context.Context, api *fleet.Node) { _ = api.UpdateGroup(ctx, n.text, c) })
	case 1, 2:
		if f.has(Leave) && f.chance(50) {
			f.shrinkAfterDeath(n)
			return
		}
		f.scale(n, pick(f.random, 1, 2, 3, 3, 4, mostReplicas))
	default:
		p := f.drawPlacement()
		l := catalog.Labels{Require: placement.LabelsOf(p.Require), PreferLeader: placement.LabelsOf(p.PreferLeader)}
		f.change(labelsSetting(n.text, l), func(ctx context.Context, api *fleet.Node) error { return api.SetPlacement(ctx, n.text, p) })
	}
}

// shrinkAfterDeath takes down the node of a member, and asks for fewer members before anybody can miss it. Where Configure is hot, it
// does so for all groups.
func (f *fleetRun) shrinkAfterDeath(n *name) {
	g, ok := f.catalog.machine.GroupByID(n.group)
	replicas := 3
	if ok && g.Settled == g.Epoch && len(g.Target) > 2 {
		dead := f.byID[g.Target[f.random.IntN(len(g.Target))].Node]
		if !dead.up || dead.away {
			return
		}
		dead.away = true
		dead.crash()
		f.after(time.Duration(f.about(f.plan.purgeAfter)), func() { dead.away = false; dead.start() })
		f.result.Counts["shrunk after a death"]++
		f.watchQuorum(f.groupOf(g.ID), dead, dead.boot)
		replicas = pick(f.random, 1, 2, 2)
		for _, other := range f.names {
			if o, ok := f.catalog.machine.GroupByID(other.group); f.plan.hot&Configure != 0 && ok && other != n && o.Settled == o.Epoch && len(o.Target) > 2 {
				f.watchQuorum(f.groupOf(o.ID), dead, dead.boot)
				f.scale(other, 2)
			}
		}
	}
	f.scale(n, replicas)
}

func (f *fleetRun) scale(n *name, replicas int) {
	f.change(membersSetting(n.text, replicas), func(ctx context.Context, api *fleet.Node) error { return api.SetReplicas(ctx, n.text, replicas) })
}

// watchQuorum checks that a group which could do without a node does not come to need it while it is down.
func (f *fleetRun) watchQuorum(g *groupModel, dead *node, boot uint64) {
	needs := func(c *consensus.Configuration) bool {
		return len(c.Voters) <= 2 && slices.ContainsFunc(c.Voters, func(m consensus.Member) bool { return ident.NodeID(m.Node) == dead.id })
	}
	if slices.ContainsFunc(g.mayCount(), needs) {
		return // some disk still has an earlier configuration like that
	}
	var look func()
	look = func() {
		if dead.up || dead.boot != boot || g.removed {
			return
		}
		f.result.Checked++
		if slices.ContainsFunc(g.mayCount(), needs) {
			f.violate(Heals, "group %d has changed its voters so that it needs node %d, which was down before: %s", g.id, dead.id, g.describe())
		}
		f.after(200*time.Millisecond, look)
	}
	look()
}

// drawPlacement returns where a group should be: sometimes where no node is.
func (f *fleetRun) drawPlacement() (p group.Placement) {
	draw := func() map[string]string {
		return pick(f.random, nil, nil, map[string]string{"disk": "ssd"}, map[string]string{"disk": "hdd"}, map[string]string{"zone": "z0"}, map[string]string{"disk": "none"})
	}
	p.Require = draw()
	p.PreferLeader = draw()
	return p
}

// labels are those of a machine. They change when it moves.
func (m *machine) labels() map[string]string {
	if m.fixedLabels != nil {
		return m.fixedLabels
	}
	return map[string]string{"disk": [...]string{"ssd", "hdd"}[(m.node.place+m.moves)%2]}
}

func (s groupSetting) holdsFor(g *catalog.Group) bool {
	return membersSetting(g.Name, g.Replicas) == s || labelsSetting(g.Name, g.Labels) == s
}

// change changes a setting of a group, and checks that the catalog recorded it.
func (f *fleetRun) change(s groupSetting, do func(context.Context, *fleet.Node) error) {
	f.balancing.groups = append(f.balancing.groups, s)
	f.actAnywhere(func(ctx context.Context, api *fleet.Node) {
		h := &f.catalog.held
		g, ok := f.catalog.machine.Find(s.name)
		if ok && s.holdsFor(g) {
			return
		}
		decided := len(h.groups)
		err := do(ctx, api)
		f.logf("%s should have %s: %v", s.name, s.value, err)
		if err != nil {
			return
		}
		f.result.Counts["groups changed"]++
		now, there := f.catalog.machine.Find(s.name)
		if ok && g.Unused() || there && now.Unused() {
			return // the model sees its settings when it begins
		}
		// A group that was loading during the call may have got the name with this setting.
		if f.result.Checked++; !slices.Contains(h.groups[decided:], s) && !(there && s.holdsFor(now)) {
			f.violate(Kept, "%s was acknowledged to get %s, and the catalog never said so", s.name, s.value)
		}
	})
}

// settingsOfGroup checks that an operator asked for what a group should have. was is nil for a new group.
func (l *catalogModel) settingsOfGroup(was, g *catalog.Group) {
	l.homeDecided(was, g)
	members, labels := membersSetting(g.Name, g.Replicas), labelsSetting(g.Name, g.Labels)
	for _, s := range []groupSetting{members, labels} {
		switch {
		case was != nil && (s == membersSetting(g.Name, was.Replicas) || s == labelsSetting(g.Name, was.Labels)):
			continue
		case was != nil && !slices.Contains(l.f.balancing.groups, s):
			l.f.violate(Limited, "%s should have %s from now on, for which nobody asked", s.name, s.value)
		}
		l.held.groups = append(l.held.groups, s)
	}
	if was == nil || was.Labels != g.Labels {
		if l.held.relabeled == nil {
			l.held.relabeled = make(map[ident.GroupID]since)
		}
		l.held.relabeled[g.ID] = since{true, l.f.now, l.log}
	}
}

// labeled checks that only nodes with the required labels get members.
func (l *catalogModel) labeled(was, g *catalog.Group) {
	changed := l.held.relabeled[g.ID]
	if g.Labels.Require == "" || g.Recovered != "" || was != nil && !changed.longer(l.f.onItsWay(), l.f.now, l.log) {
		return
	}
	for _, m := range g.Target {
		if was != nil {
			if _, had := was.MemberOn(m.Node); had {
				continue
			}
		}
		n, _ := l.machine.Node(m.Node)
		has := l.before.labels[m.Node]
		if has.longer(l.f.onItsWay(), l.f.now, l.log) && !n.Has(g.Labels.Require) {
			l.f.violate(Limited, "group %d needs %s, and node %d gets a member, which has %s", g.ID, g.Labels.Require, m.Node, n.Labels)
		}
		l.f.result.Counts["members by labels"]++
	}
}

// shrunk checks that a group with fewer members gives up those on suspect nodes first, and that it has no fewer members because of
// labels. Otherwise it could lose its quorum. A group whose change failed goes back to the members that it had.
func (l *catalogModel) shrunk(was, g *catalog.Group) {
	if g.Cause.Kind == placement.Relabel && !g.Back && len(g.Target) < min(len(was.Target), g.Replicas) {
		l.f.violate(Limited, "group %d needs %s, and goes from %v to %v: it has fewer members", g.ID, g.Labels.Require, was.Target, g.Target)
	}
	if g.Cause.Kind != placement.Resize || g.Back || len(g.Target) >= len(was.Target) {
		return
	}
	l.f.result.Checked++
	l.f.result.Counts["shrunk"]++
	away := func(m catalog.Member) bool {
		s := l.before.suspect[m.Node]
		return s.longer(l.f.onItsWay(), l.f.now, l.log)
	}
	stays := slices.IndexFunc(g.Target, away)
	leaves := slices.IndexFunc(was.Target, func(m catalog.Member) bool {
		n, _ := l.machine.Node(m.Node)
		s := l.before.active[m.Node]
		return !slices.Contains(g.Target, m) && s.longer(l.f.onItsWay(), l.f.now, l.log) && n.Returned == 0
	})
	if stays >= 0 && leaves >= 0 {
		l.f.violate(Limited, "group %d shrinks from %v to %v: node %d is away and keeps its member, node %d is there and loses it",
			g.ID, was.Target, g.Target, g.Target[stays].Node, was.Target[leaves].Node)
	}
}
