package placement

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// model is the fleet while a plan is made. It begins with the state of the input, and ends with the
// planned state. Everything in it is sorted, so that the order of the input does not matter.
type model struct {
	policy  Policy
	nodes   []*node  // by identifier
	zones   []*zone  // by name
	groups  []*group // by name
	byID    map[ident.NodeID]*node
	classes []*class                        // the first has the groups that need no labels
	prefers func(g *group, a, b *node) bool // rendezvous hashing
	lacked  map[string]bool                 // see restricting
	short   map[Problem]int                 // number of groups for which nodes are missing, by problem
	demands [resources]demand
	ways    int // attempts of makeWay

	copysets bool // nodes should have few partners
	partial  bool // the partners also come from groups that the model does not know
	effort   int  // moves that were considered for the sake of copysets

	leftOut   leadership // of the groups that are not in groups, see PlanPart
	lost      []Problem  // groups without a quorum, see noteProblems
	overLimit int        // groups with too many members in a zone, likewise

	awaitsCooldown bool // see Part.AwaitsCooldown
}

// class is what groups have in common that need the same labels and type.
type class struct {
	require, preferLeader Labels
	typeName              string      // see model.restricting
	fits                  []bool      // whether a node has the required labels and type, by node.index; nil if none are required
	leads                 []bool      // whether the leader should be on a node, by node.index; nil if any will do
	active                int         // active nodes that fit, also those that returned a short while ago
	able                  int         // nodes that fit and get members
	zones                 int         // zones that have such nodes
	sizes                 map[int]int // number of groups by Replicas
}

type zone struct {
	name   string
	labels Labels  // that select its nodes
	active []*node // nodes that may get members
	nodes  []*node // nodes that have a quota
	weight float64 // sum over nodes
}

type node struct {
	Node
	index   int // in model.nodes
	zone    *zone
	hash    uint64
	unfit   int // members that stay only because no node with the required labels can take them
	hosted  []*group
	leads   []*group
	members load
	leaders load
	atHome  load // members of groups whose home is its zone
	reached step // by the search of passLead
	shares  [resources]share
	stored  float64 // like the extra of its bytes, but with the members that leave
	// promised are the bytes of members that will come when others have left, see makeWay.
	promised float64
	partners partners
	bundles  []bundle // see bundled; nil after a change
}

type group struct {
	Group
	hash      uint64
	members   []*node
	leader    *node   // preferred leader: that of the current target until assignLeaders runs
	dead      []*node // dead nodes of the current target; they may stay if no other node can replace them
	leaving   []*node // draining and inactive nodes of the current target, likewise
	relabeled []*node // nodes of the current target that lack required labels; they stay if no other node has room
	class     *class
	home      *zone // nil if it has none that counts
	forLoad   bool  // see Target.ForLoad
	noQuorum  bool
	unfit     bool // some members are on nodes without the required labels, and stay
	repairing bool // set only while repair looks for a replica that it lacks, which may go below a Disk.Floor
	lacksRoom bool // it should get a member, and no node has room for that
	anyLeader bool // none of the members that should lead can
	cause     Kind // the most urgent cause of a change
}

func newModel(in Input) *model {
	m := &model{policy: in.Policy, byID: make(map[ident.NodeID]*node, len(in.Nodes)), short: make(map[Problem]int), lacked: make(map[string]bool), prefers: scorePrefers}
	zones := make(map[string]*zone)
	for _, n := range in.Nodes {
		z := zones[n.Zone]
		if z == nil {
			z = &zone{name: n.Zone, labels: ZoneLabel + keyEnd + Labels(n.Zone) + valueEnd}
			zones[n.Zone], m.zones = z, append(m.zones, z)
		}
		added := &node{Node: n, zone: z, hash: xxhash.Sum64String(n.ID.String())}
		m.nodes, m.byID[n.ID] = append(m.nodes, added), added
	}
	slices.SortFunc(m.zones, func(a, b *zone) int { return cmp.Compare(a.name, b.name) })
	slices.SortFunc(m.nodes, func(a, b *node) int { return cmp.Compare(a.ID, b.ID) })
	for r := range resources {
		m.demands[r] = demand{typical: in.Policy.Typical.of(r), tolerance: in.Policy.tolerance()}
	}
	for i, n := range m.nodes {
		n.index = i
		n.shares = [resources]share{{demand: &m.demands[bytes], count: &n.members}, {demand: &m.demands[calls], count: &n.leaders}}
		if n.getsMembers() {
			n.zone.active = append(n.zone.active, n)
		}
	}
	m.useCopysets(0)
	m.classOf("", "", "")
	groups, replicas := make([]group, len(in.Groups)), 0
	for i := range in.Groups {
		replicas += max(in.Groups[i].Replicas, 1)
	}
	space := make([]*node, replicas) // one allocation for the members of all groups
	m.groups = make([]*group, len(groups))
	for i, g := range in.Groups {
		size := max(g.Replicas, 1)
		groups[i] = m.newGroup(g, space[:0:size])
		m.groups[i], space = &groups[i], space[size:]
	}
	if !slices.IsSortedFunc(m.groups, compareGroups) {
		slices.SortFunc(m.groups, compareGroups)
	}
	for _, g := range m.groups {
		m.enter(g)
	}
	return m
}

// newGroup returns a group whose members are stored in space, if there are not too many.
func (m *model) newGroup(g Group, space []*node) group {
	g.Replicas = max(g.Replicas, 1)
	home := m.homeOf(&g)
	if home != nil {
		g.PreferLeader = home.labels
	}
	return group{Group: g, home: home, hash: xxhash.Sum64String(g.Name), members: space, class: m.classOf(g.Require, g.PreferLeader, m.restricting(g.Type))}
}

// classOf returns the class of groups that need some labels, and a type that not all nodes know.
func (m *model) classOf(require, preferLeader Labels, typeName string) *class {
	for _, c := range m.classes { // there are few
		if c.require == require && c.preferLeader == preferLeader && c.typeName == typeName {
			return c
		}
	}
	c := &class{require: require, preferLeader: preferLeader, typeName: typeName, fits: m.fitting(require, typeName), leads: m.fitting(preferLeader, ""), sizes: make(map[int]int)}
	for _, n := range m.nodes {
		if n.State == Active && c.has(n) {
			c.active++
		}
		if n.getsMembers() && c.has(n) {
			c.able++
		}
	}
	for _, z := range m.zones {
		if slices.ContainsFunc(z.active, c.has) {
			c.zones++
		}
	}
	m.classes = append(m.classes, c)
	return c
}

// has reports whether a node has the required labels.
func (c *class) has(n *node) bool { return c.fits == nil || c.fits[n.index] }

func compareGroups(a, b *group) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

// enter counts a group, and gives it the members that it may keep.
func (m *model) enter(g *group) {
	g.class.sizes[g.Replicas]++
	m.enterUsage(g)
	m.addCurrent(g)
}

// addCurrent adds the members of a group's current target that it may keep.
func (m *model) addCurrent(g *group) {
	var unfit []*node
	g.Members = uniqueSorted(g.Members)
	g.noQuorum, g.leader = !m.hasQuorum(&g.Group), m.byID[g.Leader]
	for _, id := range g.Members {
		switch n := m.byID[id]; {
		case n == nil:
			g.because(Repair)
		case g.noQuorum || n.State.keepsMembers() && g.class.has(n):
			g.add(n)
		case n.State.keepsMembers():
			unfit = append(unfit, n)
		case n.State == Dead && n.Forgotten:
			g.because(Repair)
		case n.State == Dead && !slices.Contains(g.voters(), id): // the move would wait forever for it to catch up
			g.because(Repair)
		case n.State == Dead:
			g.dead = append(g.dead, n)
		default:
			g.leaving = append(g.leaving, n)
		}
	}
	// If a group has too many members, joining nodes lose theirs first. This must be done before the quotas are set,
	// because a joining node has a quota only while it has members. Suspect nodes come before those that lack labels.
	if len(g.members)+len(unfit) > g.Replicas && !g.noQuorum {
		for _, n := range slices.Clone(g.members) {
			if n.State == Joining && len(g.members) > g.Replicas || g.shedsSuspect(n, len(unfit)) {
				g.remove(n)
				g.because(Resize)
			}
		}
	}
	if len(unfit) > 0 {
		m.keepUnfit(g, unfit)
	}
}

// keepUnfit keeps as many members on nodes without the required labels as other nodes cannot take. This must be done before the
// quotas are set, so that balancing does not try to move them.
func (m *model) keepUnfit(g *group, unfit []*node) {
	able := g.class.able
	for _, n := range g.members {
		if !n.getsMembers() {
			able++ // it keeps its member
		}
	}
	for ; len(unfit) > 0 && able < g.Replicas; able++ {
		n := slices.MaxFunc(unfit, g.compareLoss)
		unfit = without(unfit, n)
		g.add(n)
		g.unfit = true
		n.unfit++
	}
	g.relabeled = unfit
	switch {
	case len(unfit) == 0:
	case len(g.members)+len(unfit) > g.Replicas:
		g.because(Resize) // it would lose some in any case
	default:
		g.because(Relabel)
	}
}

// hasQuorum reports whether most voters are on nodes that are not dead. Without a quorum, new
// members would only hide the loss.
func (m *model) hasQuorum(g *Group) bool {
	total, alive := m.count(g.voters())
	return total == 0 || 2*alive > total
}

func (g *Group) voters() []ident.NodeID {
	if len(g.Voters) == 0 {
		return g.Members
	}
	return g.Voters
}

// count returns how many different nodes a list has, and how many of them are not dead.
func (m *model) count(nodes []ident.NodeID) (total, alive int) {
	for i, id := range nodes {
		if slices.Contains(nodes[:i], id) {
			continue
		}
		total++
		if n := m.byID[id]; n != nil && n.State != Dead {
			alive++
		}
	}
	return total, alive
}

// because records why g changes. It keeps only the most urgent cause.
func (g *group) because(kind Kind) {
	if g.cause == 0 || kind.order() < g.cause.order() {
		g.cause = kind
	}
}

func (g *group) has(n *node) bool { return slices.Contains(g.members, n) }

func (g *group) add(n *node) {
	n.countPartners(g.members, 1)
	g.members = append(g.members, n)
	n.hosted = append(n.hosted, g)
	n.members.Have++
	n.countHome(g, 1)
	n.charge(g, bytes, 1)
}

func (g *group) remove(n *node) {
	g.members = without(g.members, n)
	n.countPartners(g.members, -1)
	n.hosted = without(n.hosted, g)
	n.members.Have--
	n.countHome(g, -1)
	n.charge(g, bytes, -1)
}

// lead makes a member the preferred leader.
func (g *group) lead(n *node) {
	if g.leader != nil {
		g.leader.leads = without(g.leader.leads, g)
		g.leader.leaders.Have--
		g.leader.charge(g, calls, -1)
	}
	g.leader = n
	n.leads = append(n.leads, g)
	n.leaders.Have++
	n.charge(g, calls, 1)
}

// moved reports whether g has other members than its current target.
func (g *group) moved() bool {
	return len(g.members) != len(g.Members) || slices.ContainsFunc(g.members, func(n *node) bool { return !slices.Contains(g.Members, n.ID) })
}

// inZone counts g's members in a zone.
func (g *group) inZone(z *zone) int {
	count := 0
	for _, n := range g.members {
		if n.zone == z {
			count++
		}
	}
	return count
}

// uniqueSorted returns identifiers in order, each once. It does not change ids.
func uniqueSorted(ids []ident.NodeID) []ident.NodeID {
	for i := 1; i < len(ids); i++ {
		if ids[i] <= ids[i-1] {
			return slices.Compact(slices.Sorted(slices.Values(ids)))
		}
	}
	return ids
}

func without[T comparable](list []T, v T) []T {
	at := slices.Index(list, v)
	list[at] = list[len(list)-1]
	return list[:len(list)-1]
}
