package reconcile

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
)

// compareAllEvery is how often everything is compared even if nothing has failed. This is only a safeguard, so it is less frequent if a node has
// more than comparedAtOnce members.
const (
	compareAllEvery = time.Minute
	comparedAtOnce  = 100_000
	// passedPerMember is how many rows of a holder's table count like one member.
	passedPerMember = 4
)

// hosted lists what this node hosts. An engine.Directory implements it.
type hosted interface {
	Info(ident.GroupID) (engine.Info, bool)
	Hosted() []engine.Hosted
}

// differences finds which members a node must start and remove to host what its copy of the catalog lists. It compares only
// the groups that changed since the last look. It compares all of them when it does not know which did: at first, with another
// copy of the catalog, after a restored snapshot, and after a failure.
type differences struct {
	node    ident.NodeID
	host    hosted
	retired *retired.List
	copy    catalog.View     // the one that was compared last
	index   uint64           // everything up to here was compared
	allAt   time.Time        // when to compare everything again
	seen    catalog.Position // nothing newer was compared
	lacks   bool             // the copy may lack removals of members here, see catalog.Machine.Lacks
	// distrusts says that the store may have lost members. One that awaits planting must then be marked too.
	distrusts bool
}

// toDo is the result of one look.
type toDo struct {
	start   []engine.Spec
	remove  []engine.Info
	setBack []engine.Spec    // like start, but they may have run here before, and been deleted
	unfence []*catalog.Group // their member here was fenced for a recovery that is over
	gone    []ident.GroupID  // removed from the fleet since the last look
	adopt   []engine.Info    // hosted here, and the catalog cannot say whether they exist
	deleted []ident.GroupID  // listed for this node by a recovered catalog, and perhaps deleted here since
	ended   []ident.GroupID  // hosted here, and a recovered catalog may keep them for effects that they do not have
	all     bool             // everything was compared, not only the changes
	lacks   bool             // see differences

	distrusts  bool   // see differences
	generation uint64 // of the catalog, see ident.GroupID.Generation
}

// mayFollow reports whether a view is new enough. The copy that a subscriber's view replaces goes on for a moment. The
// view lacks the records of members that were started in that time, so they would be deleted.
func (d *differences) mayFollow(c catalog.View) bool {
	return d.copy == nil || c == d.copy || !c.Partial() || c.Reaches(d.seen) || c.Restored() != d.copy.Restored()
}

// look returns what the node has to start and remove now. The caller must do that, or call failed.
func (d *differences) look(c catalog.View, now time.Time) toDo {
	changed, _, index, complete := c.Changes(d.index)
	if c != d.copy || !complete || !now.Before(d.allAt) {
		return d.compareAll(c, now)
	}
	do := toDo{lacks: d.lacks, distrusts: d.distrusts, generation: c.ID().Generation()}
	for _, id := range changed {
		g, exists := c.GroupByID(id)
		if _, ended := c.Ended(id); !exists && ended {
			continue // its member stays, to answer repeated commands
		}
		if !exists && !c.Partial() { // a subscriber's view also drops a group whose replica has moved away
			do.gone = append(do.gone, id)
		}
		info, here := d.host.Info(id)
		do.compare(d.node, id, g, exists, info, here)
	}
	d.index = index
	return do
}

func (d *differences) compareAll(c catalog.View, now time.Time) toDo {
	do := toDo{all: true, lacks: d.lacks, distrusts: d.distrusts, generation: c.ID().Generation()}
	index, unknown := c.Index(), c.NextGroup() // read these first, so that the next look finds later changes
	members := d.host.Hosted()
	missing, others := d.unlike(c, members)
	for _, id := range missing {
		if g, exists := c.GroupByID(id); exists {
			do.compare(d.node, id, g, true, engine.Info{}, false)
		}
	}
	for _, id := range others {
		info, here := d.host.Info(id)
		if !here {
			continue
		}
		// A copy that still replays the log does not know the newest groups. They were not removed.
		if info.Group.IsCatalog() || info.Group >= unknown {
			continue
		}
		mayExist := c.MayExist(info.Group) // first, because another node may have the group adopted at any moment
		g, exists := c.GroupByID(info.Group)
		if e, ended := c.Ended(info.Group); !exists && ended {
			if e.Effects && c.ID() != ident.Catalog {
				do.ended = append(do.ended, info.Group)
			}
			continue
		}
		// A retired group must not come back. A view with only the head cannot tell whether the catalog lists it.
		if !exists && mayExist && (c.OnlyHead() || !d.retired.Has(info.Group)) {
			do.adopt = append(do.adopt, info)
			if info.Ended() {
				do.ended = append(do.ended, info.Group)
			}
			continue
		}
		do.compare(d.node, info.Group, g, exists, info, true)
	}
	pause := compareAllEvery * time.Duration(1+max(len(members), c.NumGroups()/passedPerMember)/comparedAtOnce)
	d.copy, d.index, d.allAt = c, index, now.Add(pause)
	return do
}

// unlike returns the groups that lack a member here, and those whose member here is not just the one in their target, both by GroupID. There may be a million
// others, so it asks the host nothing about them.
func (d *differences) unlike(c catalog.View, members []engine.Hosted) (missing, others []ident.GroupID) {
	var places ident.GroupIndex // one more than those in members
	for i, m := range members {
		places.Set(m.Group, uint32(i+1))
	}
	asListed := make([]bool, len(members))
	for g := range c.EachOn(d.node) {
		m, target := catalog.MemberOn(g.Target, d.node)
		if place := places.Get(g.ID); place != 0 {
			asListed[place-1] = target && members[place-1] == engine.Hosted{Group: g.ID, Member: m.ID}
		} else if g.HostedBy(d.node) {
			missing = append(missing, g.ID)
		}
	}
	for i, m := range members {
		if !asListed[i] {
			others = append(others, m.Group)
		}
	}
	slices.Sort(missing)
	slices.Sort(others)
	return missing, others
}

// failed makes look compare everything again at the given time.
func (d *differences) failed(next time.Time) {
	if next.Before(d.allAt) {
		d.allAt = next
	}
}

// compare adds what has to be done for one group.
func (do *toDo) compare(node ident.NodeID, id ident.GroupID, g *catalog.Group, exists bool, info engine.Info, here bool) {
	if here && !id.IsCatalog() && (!exists || g.Releases(info.Member)) {
		do.remove = append(do.remove, info)
		here = false // another member of the group may start in its place
	}
	if !exists || (g.AwaitsPlanting() && !do.distrusts) {
		return
	}
	if here && control.RecoveryIsOver(g, info.Fenced) {
		do.unfence = append(do.unfence, g)
	}
	if do.lacks && g.Unconfirmed {
		if !here && g.HostedBy(node) {
			do.deleted = append(do.deleted, id)
		}
		return // the member may have been deleted here, and must not begin again without its votes
	}
	if m, ok := catalog.MemberOn(g.Target, node); ok {
		if !here || info.Member != m.ID {
			do.add(g, m)
		}
	} else if m, ok := catalog.MemberOn(g.Configured(), node); ok && !here {
		do.add(g, m)
	}
}

// add starts a member, unless a former catalog has assigned it, and its removal may have been lost.
func (do *toDo) add(g *catalog.Group, m catalog.Member) {
	isFormer := uint64(m.ID) < do.generation && g.NextMember >= do.generation
	if do.lacks && isFormer {
		do.setBack = append(do.setBack, specOf(g, m))
	} else {
		do.start = append(do.start, specOf(g, m))
	}
}

func specOf(g *catalog.Group, m catalog.Member) engine.Spec {
	s := engine.Spec{Group: g.ID, Member: m.ID, Name: g.Name, Type: g.Type, Config: []byte(g.FirstConfig), Loaded: g.Loaded, Created: g.Created}
	for _, p := range g.First() {
		s.InitialVoters = append(s.InitialVoters, engine.Peer{Member: p.ID, Node: p.Node})
	}
	return s
}
