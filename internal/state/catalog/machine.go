package catalog

import (
	"cmp"
	"sync"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/journal"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/placement"
)

// Machine is the catalog's state. Apply, AppliedUpTo and Restore must be called one at a time,
// in the order of the log. The other methods may be called at any time.
type Machine struct {
	restores  atomics.Pointer[decodedRestores]     // a cache, see Restores
	usage     atomics.Pointer[Usage]               // likewise, see Usage
	builds    atomics.Pointer[appversion.Fleet]    // derived from nodes, see Builds
	published atomics.Pointer[map[string]*History] // histories, see History
	follow    atomics.Pointer[FollowRules]         // derived from settings
	head      atomics.Pointer[encodedHead]         // a cache, see encodeHead

	part *part // nil unless this is a subscriber's view

	mu sync.RWMutex
	tables
	ring    ring
	journal *journal.Journal // nil until StartJournal
	changed chan struct{}    // closed at the next change; nil while nobody waits
	untold  bool             // there are changes that AppliedUpTo must announce

	outdated []string // layouts, by the names of their first shards; not replicated, see Outdated
}

// tables are what a snapshot replaces.
type tables struct {
	index uint64 // of the last log entry that was applied completely
	seen  uint64 // of the last log entry of which a command was applied
	time  int64  // the latest time of all applied commands: the log's, or their own Now

	// The state. A record is never changed after it was added here.
	nodes         map[ident.NodeID]*Node
	groups        *groupTable       // those that have their name
	apart         groupTree         // the others, by identifier: archives, and groups that are being loaded
	ended         endedTree         // by time
	unused        rowTable          // by name
	settings      map[string]string // replaced, never changed
	nextGroup     uint64
	nextMember    uint64              // of the catalog's own group
	origin        origin              // zero in the first catalog of the fleet
	hasLives      bool                // a SetLife or SetDrain was applied, so all nodes can read lives and drains
	hasHomes      bool                // a group has had a home, so all nodes can read homes
	inRows        bool                // all nodes can read the snapshots of feature.PackedCatalog
	hasRejections bool                // a LingerForRejections was applied, so all nodes can read Rare.OnlyRejections
	drains        []drain             // the oldest first
	histories     map[string]*History // by type; replaced, never changed
	rewind        Rewind

	// Derived from the state.
	archives      map[string]*Group
	endedByID     map[ident.GroupID]*Ended
	endedNames    map[typedName]int       // ended groups of each name
	endedOfType   map[string]int          // and of each type
	ofType        map[string]int          // groups of each type, including ended ones and those that nobody has used
	unusedOfType  map[string]int          // those of them that nobody has used
	lingering     map[string]int          // those of them that linger
	hosted        map[ident.NodeID]int    // groups that have or should have a member on each node
	members       map[ident.NodeID]int    // members on each node, as last reported
	loading       map[string]int          // groups of each type in that phase
	indispensable map[ident.NodeID]int    // members on each node of groups that have at most two
	unsettled     groupTree               // see Unsettled
	names         *atomics.Pointer[Names] // a cache, see Names
	census        census
	sharing       placement.Sharing
	shared        shared
}

// New returns the empty catalog.
func New() *Machine {
	m := &Machine{ring: newRing(ringSize)}
	m.clear()
	return m
}

// compareNames orders groups by name. Several may have the same, if at most one of them serves.
func compareNames(a, b *Group) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

func (m *Machine) clear() {
	m.time = 0
	m.index, m.seen, m.nextGroup, m.nextMember, m.origin = 0, 0, uint64(ident.Catalog)+1, 1, origin{}
	m.nodes, m.names = make(map[ident.NodeID]*Node), new(atomics.Pointer[Names])
	m.groups = newGroupTable()
	m.apart = newGroupTree(func(a, b *Group) bool { return a.ID < b.ID })
	m.ended, m.endedByID, m.ofType = newEndedTree(), make(map[ident.GroupID]*Ended), make(map[string]int)
	m.endedNames, m.endedOfType = make(map[typedName]int), make(map[string]int)
	m.archives, m.lingering, m.hasLives = make(map[string]*Group), make(map[string]int), false
	m.unused, m.drains, m.histories, m.rewind = newRowTable(), nil, nil, Rewind{}
	m.settings, m.hasHomes, m.inRows, m.hasRejections = make(map[string]string), false, false, false
	m.hosted, m.members, m.census = make(map[ident.NodeID]int), make(map[ident.NodeID]int), newCensus()
	m.loading, m.indispensable = make(map[string]int), make(map[ident.NodeID]int)
	m.unusedOfType = make(map[string]int)
	m.sharing = placement.Sharing{}
	m.unsettled, m.shared = newGroupTree(func(a, b *Group) bool { return compareNames(a, b) < 0 }), shared{}
}

// Apply applies one command. index is that of its entry in the log, time the log's time in
// nanoseconds since 1970. Several commands may share an entry: call AppliedUpTo after the last
// of them. A command that is refused changes nothing. The error is then a *Refusal, the same on
// every member. The command's Result method decodes the result. The machine does not keep the
// slice command.
func (m *Machine) Apply(index uint64, time int64, command []byte) (result []byte, err error) {
	return m.ApplyUnder(feature.Newest, index, time, command)
}

// ApplyUnder is Apply for a catalog whose group may still follow an older version of the rules.
func (m *Machine) ApplyUnder(rules int, index uint64, time int64, command []byte) (result []byte, err error) {
	c, err := decode(command)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen = max(m.seen, index)
	if err == nil && m.origin.waits {
		err = mayLoad(c)
	}
	if err != nil {
		return nil, err
	}
	at := moment{index: index, time: max(m.time, time), rules: rules}
	wasInRows := m.inRows
	m.inRows = wasInRows || feature.PackedCatalog.In(feature.Version(rules)) // the command may need the higher capacity
	visit, err := c.apply(m, at)
	if err != nil {
		m.inRows = wasInRows
		return nil, err
	}
	m.time, m.untold = max(m.time, at.time), true
	if !changesOnlyTable(c) {
		atomics.Store(&m.head, nil)
	}
	return pack(visit)
}

// AppliedUpTo reports that all commands up to and including the entry with this index were
// applied. Only then are their changes announced. If the changes of a part of an entry were
// visible in Changes, a reader would continue after that entry and miss the others.
func (m *Machine) AppliedUpTo(index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index, m.seen = max(m.index, index), max(m.seen, index)
	m.ring.end(index)
	if m.untold {
		m.untold = false
		m.announce()
	}
}

// announce wakes the goroutines that wait for a change.
func (m *Machine) announce() {
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

func (m *Machine) node(id ident.NodeID) (*Node, error) {
	if n, ok := m.nodes[id]; ok {
		return n, nil
	}
	return nil, refuse(ErrNoNode, "node %s is not registered: it was forgotten, or never joined", id)
}

func (m *Machine) groupNamed(name string) (*Group, bool) { return m.groups.named(name) }

func (m *Machine) groupWithID(id ident.GroupID) (*Group, bool) {
	if g, ok := m.groups.withID(id); ok || m.apart.Len() == 0 {
		return g, ok
	}
	return m.apart.Get(&Group{ID: id})
}

// groupIf returns the group with a name. If expected is not 0, the group must have that ID, and may be one that does not have the
// name any more, or not yet.
func (m *Machine) groupIf(name string, expected ident.GroupID) (*Group, error) {
	if g, ok := m.groupWithID(expected); ok && g.Name == name {
		return g, nil
	}
	g, ok := m.groupNamed(name)
	switch {
	case !ok:
		return nil, refuse(group.ErrNoGroup, "no group is named %q: list the groups for their names", name)
	case expected != 0 && g.ID != expected:
		return nil, refuse(group.ErrNoGroup, "group %q is now %s, not %s, which was removed: look again", name, g.ID, expected)
	}
	return g, nil
}

// putNode, putGroup and dropGroup change the state and record the change in the ring. enterGroup
// only changes the state.
func (m *Machine) putNode(n *Node) {
	m.nodes[n.ID] = n
	atomics.Store(m.names, nil)
	m.ring.node(n.ID)
}

func (m *Machine) putGroup(g *Group) {
	m.hasHomes = m.hasHomes || g.Home != ""
	old := m.enterGroup(g)
	m.ring.record(old, g)
	m.journalRecord(old, g)
	m.dropForgotten(old)
}

// dropForgotten removes forgotten nodes that have no member left. Only nodes of the group's
// previous record can have lost their last one.
func (m *Machine) dropForgotten(old *Group) {
	if old == nil {
		return
	}
	for _, id := range old.hosts() {
		if n := m.nodes[id]; n != nil && n.Forgotten && m.hosted[id] == 0 {
			m.dropNode(id)
		}
	}
}

func (m *Machine) enterGroup(g *Group) (old *Group) {
	m.shared.share(g)
	old, _ = m.groupWithID(g.ID)
	if old != nil && (old.Phase.named() != g.Phase.named() || old.Name != g.Name) {
		m.unlist(old)
	}
	if old != nil && !old.settled() {
		m.unsettled.Delete(old)
	}
	m.list(g)
	m.count(old, -1)
	m.count(g, 1)
	if old == nil {
		add(m.ofType, g.Type, 1)
	}
	return old
}

// enterTable is enterGroup for all groups of a machine without any.
func (m *Machine) enterTable(t *groupTable) {
	m.groups = t
	// Most groups share all their parts with many others, and the counts depend on nothing else.
	type parts struct {
		spec       *Spec
		membership *Membership
		rare       *Rare
	}
	const mostKinds = 4096
	alike := make(map[parts]int)
	countAlike := func() {
		for p, n := range alike {
			m.count(&Group{Spec: p.spec, Membership: p.membership, Rare: p.rare}, n)
			m.ofType[p.spec.Type] += n
		}
		clear(alike)
	}
	var g Group
	for row := range t.rows.After("") {
		t.read(&g, "", row.Content)
		if !g.settled() { // only these need their names
			g.Name = row.Name()
			m.unsettled.ReplaceOrInsert(detach(g))
		}
		if alike[parts{g.Spec, g.Membership, g.Rare}]++; len(alike) == mostKinds {
			countAlike()
		}
	}
	countAlike()
}

// list adds a group to the tables that find it, or replaces its former record there.
func (m *Machine) list(g *Group) {
	if g.Phase.named() {
		m.groups.put(g)
	} else {
		m.apart.ReplaceOrInsert(g)
	}
	if g.Phase == Archived {
		m.archives[g.Name] = g
	}
	if !g.settled() {
		m.unsettled.ReplaceOrInsert(g)
	}
}

// count adds a group to the numbers of groups by node, or removes it. g may be nil.
func (m *Machine) count(g *Group, by int) {
	if g == nil {
		return
	}
	if m.census.count(g, by); g.Lingers() && g.Phase.named() {
		add(m.lingering, g.Type, by)
	}
	if g.Phase == Loading {
		add(m.loading, g.Type, by)
	}
	m.sharing.Add(g.TargetNodes(), by)
	for _, node := range g.hosts() {
		add(m.hosted, node, by)
	}
	for _, one := range g.Configured() {
		add(m.members, one.Node, by)
		if len(g.Configured()) <= 2 {
			add(m.indispensable, one.Node, by)
		}
	}
}

// unlist removes a group from the groups by name, or from those apart.
func (m *Machine) unlist(g *Group) {
	if g.Phase.named() {
		m.groups.delete(g.Name)
		return
	}
	m.apart.Delete(g)
	if g.Phase == Archived {
		delete(m.archives, g.Name)
	}
}

// leaveGroup undoes enterGroup.
func (m *Machine) leaveGroup(g *Group) {
	m.unlist(g)
	m.count(g, -1)
	m.unsettled.Delete(g)
	add(m.ofType, g.Type, -1)
}

func (m *Machine) dropGroup(g *Group) {
	m.leaveGroup(g)
	m.noteGone(g.ID)
	m.ring.record(nil, g)
	m.journalChange(journal.Key{ID: uint64(g.ID)})
	m.dropForgotten(g)
}
