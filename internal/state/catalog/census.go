package catalog

import (
	"maps"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// census counts the members and preferred leaders that the targets assign to each node. It
// is updated with every change, so that a new group can be placed without reading all others.
type census placement.Census

func newCensus() census {
	return census{Groups: make(map[placement.Shape]int), Members: make(map[ident.NodeID]int), Leaders: make(map[ident.NodeID]int)}
}

func (c census) count(g *Group, by int) {
	add(c.Groups, placement.Shape{Replicas: g.Replicas, Require: g.Labels.Require}, by)
	for _, m := range g.Target {
		add(c.Members, m.Node, by)
	}
	if g.Preferred != 0 {
		add(c.Leaders, g.Preferred, by)
	}
}

func add[K comparable](counts map[K]int, key K, by int) {
	counts[key] += by
	if by <= 0 && counts[key] == 0 {
		delete(counts, key)
	}
}

// Census counts groups, members and preferred leaders by target, for [placement.Place].
func (m *Machine) Census() placement.Census {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return placement.Census{Groups: maps.Clone(m.census.Groups), Members: maps.Clone(m.census.Members), Leaders: maps.Clone(m.census.Leaders)}
}
