package sim

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// The checks here compare each decision of the catalog with earlier ones, and
// with the disks.

// decided is the state after the last decision, to compare the next one with.
type decided struct {
	groups   map[ident.GroupID]*catalog.Group
	archives map[string]*catalog.Group
	lost     map[ident.NodeID]int64 // since when a node has been dead or removed
	suspect  map[ident.NodeID]since // whether a node is suspect
	active   map[ident.NodeID]since // whether it is active
	labels   map[ident.NodeID]since // since when a node has its labels
	has      map[ident.NodeID]placement.Labels
	highest  ident.GroupID
}

func newDecided() decided {
	return decided{make(map[ident.GroupID]*catalog.Group), make(map[string]*catalog.Group), make(map[ident.NodeID]int64), make(map[ident.NodeID]since), make(map[ident.NodeID]since), make(map[ident.NodeID]since), make(map[ident.NodeID]placement.Labels), 0}
}

// groupDecided checks a group that has changed.
func (l *catalogModel) groupDecided(id ident.GroupID) {
	f, was := l.f, l.before.groups[id]
	g, ok := l.machine.GroupByID(id)
	f.result.Checked++
	switch {
	case !ok:
		delete(l.before.groups, id)
		f.goneGroup(id)
		return
	case was == nil && g.Unconfirmed:
		f.adoptedGroup(g)
	case was != nil && was.Name != g.Name: // the name has passed to its newest life
		if n := f.nameOf(was.Name); n != nil && n.group == id {
			n.group = 0
		}
		f.adoptedGroup(g)
	case was != nil && was.Unconfirmed && !g.Unconfirmed:
		f.confirmed(g)
	case was == nil && id <= l.before.highest:
		f.violate(Apart, "group %d (%s) is added after group %d", id, g.Name, l.before.highest)
	case was == nil:
		l.before.highest = id
		l.settingsOfGroup(nil, g)
		l.labeled(nil, g)
		f.addedGroup(g)
		if g.Phase == catalog.Serving {
			f.namedGroup(g)
		}
	default:
		if g.NextMember < was.NextMember || g.Epoch < was.Epoch || g.Settled < was.Settled || g.ConfiguredIndex < was.ConfiguredIndex {
			f.violate(Forward, "group %d: the catalog goes from %+v back to %+v", id, was, g)
		}
		l.settingsOfGroup(was, g)
		if g.Epoch != was.Epoch {
			l.retargeted(was, g)
			l.shrunk(was, g)
			l.labeled(was, g)
			l.begun(was, g, l.log)
		}
		if g.Phase != was.Phase {
			if n := f.nameOf(g.Name); n != nil && n.group == g.ID {
				if n.removing = 0; g.Phase == catalog.Removing {
					n.removing = f.now
				}
			}
			f.cutRemoval(g.Name, atRecord)
			l.phaseDecided(was, g)
		}
		if g.Settled != was.Settled && g.Settled == g.Epoch {
			f.settledAt(g)
		}
	}
	l.before.groups[id] = g
}

// lostFor is how long a node must be lost before the planner must know it.
const lostFor = 5 * time.Second

// retargeted checks a new target. A group without a quorum must keep its target, because
// nobody knows what it had acknowledged.
func (l *catalogModel) retargeted(was, g *catalog.Group) {
	f, lost := l.f, 0
	for _, m := range was.Configured() {
		if since, ok := l.before.lost[m.Node]; ok && f.now-since > int64(lostFor) {
			lost++
		}
	}
	// An operator may still choose another leader.
	if 2*lost > len(was.Configured()) && !slices.Equal(g.Target, was.Target) {
		f.violate(Overlap, "group %d, of whose members %v %d are lost, is to have %v", g.ID, was.Configured(), lost, g.Target)
	}
	for _, m := range g.Target {
		if k := slices.IndexFunc(was.Configured(), func(c catalog.Member) bool { return c.Node == m.Node }); k >= 0 && was.Configured()[k].ID != m.ID {
			f.violate(Apart, "group %d: node %d has member %d, its target says %d", g.ID, m.Node, was.Configured()[k].ID, m.ID)
		}
	}
}

// settledAt checks the report that a group has reached its target.
func (f *fleetRun) settledAt(g *catalog.Group) {
	r := f.groupOf(g.ID)
	config := r.configWith(g.ConfiguredIndex)
	if config == nil {
		f.violate(OneCatalog, "group %d: its target of epoch %d is reported as reached at %d, where no disk has a configuration; on disks:%s", g.ID, g.Epoch, g.ConfiguredIndex, r.onDisks())
		return
	}
	same := !config.Joint() && len(config.Learners) == 0 && len(config.Voters) == len(g.Target)
	for _, m := range g.Target {
		same = same && config.IsVoter(consensus.MemberID(m.ID))
	}
	if !same {
		f.violate(OneCatalog, "group %d: its target %v is reported as reached with the configuration %v", g.ID, g.Target, config)
	}
}

// configWith returns the configuration at an index, committed or on some disk.
func (g *groupModel) configWith(index uint64) *consensus.Configuration {
	for i := range g.configs {
		if c := &g.configs[i]; c.index == index {
			return &c.config
		}
	}
	for _, l := range g.logs {
		for i := range l.configs {
			if c := &l.configs[i]; c.index == index {
				return &c.config
			}
		}
	}
	return nil
}

// nodeDecided records a node that has changed.
func (l *catalogModel) nodeDecided(id ident.NodeID) {
	n, listed := l.machine.Node(id)
	suspect := l.before.suspect[id]
	suspect.mark(listed && n.State == placement.Suspect, l.f.now, l.log)
	l.before.suspect[id] = suspect
	active := l.before.active[id]
	active.mark(listed && n.State == placement.Active, l.f.now, l.log)
	l.before.active[id] = active
	if had, known := l.before.has[id]; listed && (!known || had != n.Labels) {
		l.before.has[id], l.before.labels[id] = n.Labels, since{true, l.f.now, l.log}
	}
	if listed && n.State != placement.Dead {
		delete(l.before.lost, id)
	} else if _, known := l.before.lost[id]; !known {
		l.before.lost[id] = l.f.now
	}
}

// phaseDecided follows groups that get and lose their names.
func (l *catalogModel) phaseDecided(was, g *catalog.Group) {
	f := l.f
	switch {
	case was.Phase == catalog.Loading && g.Phase == catalog.Serving:
		f.result.Counts["restored"]++
		f.namedGroup(g)
		holding := 0
		for _, l := range f.groupOf(g.ID).logs {
			if l.reach() >= 1 {
				holding++
			}
		}
		if 2*holding <= len(g.First()) {
			f.violate(Durable, "group %d serves, and %d of its %d members have its first state: %s", g.ID, holding, len(g.First()), f.groupOf(g.ID).onDisks())
		}
		if h, began := f.historyOf(g.Type), f.groupOf(g.ID).began; h != nil && began < h.floor {
			f.violate(Kept, "group %d begins with %d commands of history %d, %d are known", g.ID, began, h.ordinal, h.floor)
		}
	case g.Phase == catalog.Archived:
		f.result.Counts["archived"]++
		f.unnamedGroup(f.groupOf(g.ID))
	}
}

// keptStates checks that each archive stays until a group that was restored from it takes its
// place, or another archive.
func (l *catalogModel) keptStates() {
	f := l.f
	for _, a := range l.machine.Archives() {
		l.before.archives[a.Name] = a
	}
	for name, was := range l.before.archives {
		if _, ok := l.machine.Archive(name); ok {
			continue
		}
		delete(l.before.archives, name)
		if g, ok := l.machine.Group(name); !ok || g.Type != was.Type || g.Replaces != was.ID {
			f.violate(Kept, "the archive of %s is gone", name)
		}
	}
}

// checkMove checks a new joint configuration. Promoted members must have caught up, and the
// group must not come to depend on lost disks.
func (g *groupModel) checkMove(index uint64, c *consensus.Configuration) {
	const slack = 1000 // entries since the leader checked
	for i := range c.Voters {
		m := &c.Voters[i]
		if slices.ContainsFunc(c.Outgoing, func(o consensus.Member) bool { return o.ID == m.ID }) {
			continue
		}
		if l := g.logOf(ident.MemberID(m.ID)); l == nil || l.reach()+slack < index {
			g.w.violate(Overlap, "group %d: member %d is promoted at %d, on its disk is %s", g.id, m.ID, index, describe(l))
		}
	}
	if lost := g.longLost(c.Voters); 2*lost >= len(c.Voters) && 2*g.longLost(c.Outgoing) < len(c.Outgoing) {
		g.w.violate(Overlap, "group %d goes from %v to %v, of which %d disks are lost", g.id, c.Outgoing, c.Voters, lost)
	}
}

// longLost counts members whose disks have been lost for so long that every leader must
// know.
func (g *groupModel) longLost(half []consensus.Member) (lost int) {
	for i := range half {
		if n := g.w.byID[ident.NodeID(half[i].Node)]; n != nil && n.gone && g.w.now-n.lostAt > int64(30*time.Second) {
			lost++
		}
	}
	return lost
}
