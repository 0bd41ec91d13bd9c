package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Index returns the index of the last log entry that was applied completely, or restored. Later
// reads include all changes up to it.
func (m *Machine) Index() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.index
}

// Time returns the time of the latest command, in ns since 1970: the log's time, or the command's
// own if that is later. It never goes back, so it may stand still after a clock was ahead.
func (m *Machine) Time() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.time
}

// NextGroup returns the GroupID that the next new group will get. This copy cannot say whether
// groups with this or a higher ID exist.
func (m *Machine) NextGroup() ident.GroupID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return ident.GroupID(m.nextGroup)
}

// Nodes returns all nodes, ordered by identifier.
func (m *Machine) Nodes() []Node {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.sortedNodes()
}

func (m *Machine) sortedNodes() []Node {
	nodes := make([]Node, 0, len(m.nodes))
	for _, n := range m.nodes {
		nodes = append(nodes, *n)
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

// Node returns one node, and whether it is registered.
func (m *Machine) Node(id ident.NodeID) (Node, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if n, ok := m.nodes[id]; ok {
		return *n, true
	}
	return Node{}, false
}

// Group returns the group that has a name, and whether there is one.
func (m *Machine) Group(name string) (*Group, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.groupNamed(name)
}

// GroupByID returns a group by its identifier, and whether it exists. It may be an archive, or not serve yet.
func (m *Machine) GroupByID(id ident.GroupID) (*Group, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.groupWithID(id)
}

// Groups returns the groups with names after the given one, ordered by name. It returns at most
// limit groups, or all if limit is less than 1.
func (m *Machine) Groups(after string, limit int) []*Group {
	if limit < 1 {
		return m.AllGroupsIf(func(g *Group) bool { return g.Phase.named() && g.Name > after })
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.groupsAfter(after, limit)
}

func (m *Machine) groupsAfter(name string, limit int) []*Group {
	groups := make([]*Group, 0, min(limit, m.groups.count()))
	for g := range m.groups.list().after(name) {
		if groups = append(groups, detach(*g)); len(groups) >= limit {
			break
		}
	}
	return groups
}

// AllGroups returns all groups that have members, also archives and groups that do not serve yet.
func (m *Machine) AllGroups() []*Group {
	return m.AllGroupsIf(func(*Group) bool { return true })
}

// AllGroupsIf returns those of AllGroups for which keep returns true. keep must not hold on to its argument.
func (m *Machine) AllGroupsIf(keep func(*Group) bool) (groups []*Group) {
	for g := range m.EachGroup() {
		if keep(g) {
			groups = append(groups, detach(*g))
		}
	}
	return groups
}

// EachGroup yields what AllGroups returns. It reads copies of the trees, so nobody waits for it, and it yields the same each time. Each record is
// valid only until the next one.
func (m *Machine) EachGroup() iter.Seq[*Group] {
	m.mu.Lock() // cloning a tree marks both sides as shared, which is a write
	defer m.mu.Unlock()
	return eachGroup(m.groups.clone(), m.apart.Clone())
}

func eachGroup(named groupList, apart groupTree) iter.Seq[*Group] {
	return func(yield func(*Group) bool) {
		for g := range named.after("") {
			if !yield(g) {
				return
			}
		}
		apart.Ascend(yield)
	}
}

// Unsettled returns the groups that need something: they have not reached their target, have too few members, or do not serve and are
// no archives. They are ordered by name. If the fleet has too few nodes, these are all groups, so nobody waits for it either.
func (m *Machine) Unsettled() []*Group {
	m.mu.Lock()
	tree := m.unsettled.Clone()
	m.mu.Unlock()
	groups := make([]*Group, 0, tree.Len())
	tree.Ascend(func(g *Group) bool {
		groups = append(groups, g)
		return true
	})
	return groups
}

// NumGroups returns the number of groups that Groups returns.
func (m *Machine) NumGroups() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.groups.count()
}

// HostedBy returns the groups that have a member on a node, in their target or in the last
// reported configuration.
func (m *Machine) HostedBy(node ident.NodeID) []*Group {
	var groups []*Group
	for g := range m.EachOn(node) {
		if g.HostedBy(node) {
			groups = append(groups, detach(*g))
		}
	}
	return groups
}

// EachOn is EachGroup for the groups of which a node may have a member. It passes the others much faster.
func (m *Machine) EachOn(node ident.NodeID) iter.Seq[*Group] {
	return m.EachOnAny([]ident.NodeID{node})
}

// EachOnAny is EachOn for several nodes. It yields each group once.
func (m *Machine) EachOnAny(nodes []ident.NodeID) iter.Seq[*Group] {
	m.mu.Lock()
	defer m.mu.Unlock()
	named, apart := m.groups.clone(), m.apart.Clone()
	return func(yield func(*Group) bool) {
		for g := range named.on("", nodes...) {
			if !yield(g) {
				return
			}
		}
		apart.Ascend(func(g *Group) bool { return !slices.ContainsFunc(nodes, g.concerns) || yield(g) })
	}
}

// NumHosted returns how many groups HostedBy would return.
func (m *Machine) NumHosted(node ident.NodeID) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.hosted[node]
}

// Members returns how many members are on each node, as the leaders last reported them.
func (m *Machine) Members() map[ident.NodeID]int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return maps.Clone(m.members)
}

// Archive returns the archive of a name, and whether there is one.
func (m *Machine) Archive(name string) (*Group, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	g, ok := m.archives[name]
	return g, ok
}

// Archives returns all archives, ordered by name.
func (m *Machine) Archives() []*Group {
	m.mu.RLock()
	all := slices.Collect(maps.Values(m.archives))
	m.mu.RUnlock()
	slices.SortFunc(all, compareNames)
	return all
}

// Settings returns a copy of all settings.
func (m *Machine) Settings() map[string]string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return maps.Clone(m.settings)
}

// Restored returns the last label of RegisterNode.Restored, or "" if there was none.
func (m *Machine) Restored() string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.settings[restoredKey]
}

// Changed returns a channel that is closed at the next change. To miss no change, get the channel
// before you read.
func (m *Machine) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.changed
}

// Changes returns the groups and nodes that were added, changed or removed after index since,
// ordered by identifier. Pass the returned index as since in the next call. Only the last 16384
// changes are remembered. If since is further back, or before a restored snapshot, complete is
// false, and the caller must read all groups and nodes. Changes of settings are not included.
func (m *Machine) Changes(since uint64) (groups []ident.GroupID, nodes []ident.NodeID, index uint64, complete bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	groups, nodes, complete = m.ring.since(since)
	return groups, nodes, m.index, complete && since <= m.index
}

// FindNode finds a node by its name, its ID, or its name, @ and the first digits of its ID, see [Names]. It returns group.ErrInvalidArgument
// if that is true of several nodes.
func (m *Machine) FindNode(node string) (Node, error) {
	var found []Node
	nodes := m.Nodes()
	for _, candidate := range nodes {
		id := candidate.ID.String()
		if id == node {
			return candidate, nil
		}
		digits, long := strings.CutPrefix(node, candidate.Name+"@")
		if candidate.Name == node || long && digits != "" && strings.HasPrefix(id, digits) {
			found = append(found, candidate)
		}
	}
	switch len(found) {
	case 0:
		return Node{}, fmt.Errorf("node %q: %w", node, ErrNoNode)
	case 1:
		return found[0], nil
	}
	names, all := make([]string, len(found)), NamesOf(nodes)
	for i, same := range found {
		names[i] = all.Of(same.ID)
	}
	return Node{}, fmt.Errorf("%d nodes are named %q: name one of them: %s: %w", len(found), node, strings.Join(names, ", "), group.ErrInvalidArgument)
}
