package engine

import (
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
)

// Each group has a version of its rules, see package feature. The leader raises it once the catalog follows the newer rules. The catalog does so
// once the heartbeats of all nodes have said that their programs know them. So until the last node is upgraded, every node can go back to the
// older program.

// nextRules returns the version to which the leader can raise the group's rules, 0 if there is none.
func (m *member) nextRules() uint8 {
	h, now, known := m.host, m.applier.Rules(), m.host.config.Rules
	if now >= known {
		return 0
	}
	follows := h.followsCatalog() // once, since other goroutines change it
	if follows && !m.spec.Group.IsCatalog() {
		known = min(known, h.fleetRules()) // all nodes have said that they know these, also those that are not heard now
	} else {
		for _, node := range routes.Others(m.core.Configuration(), h.node) {
			known = min(known, h.Health.peers.Of(node).Rules)
		}
	}
	if h.config.Fleet != nil && !follows { // the node is between two copies of the catalog
		known = min(known, feature.OldestAccepted) // nodes without a member of this group may know no more
	}
	if m.spec.Group.IsCatalog() { // all nodes will follow it, and a catalog that was recovered has only one member at first
		m.host.Health.peers.Each(func(_ ident.NodeID, p liveness.Peer) { known = min(known, p.Rules) })
		known = h.Health.peers.KnownToAll(known, h.config.Fleet, h.node)
		known = max(known, m.inheritedRules())
	}
	if known <= now {
		return 0
	}
	return known
}

// reaches reports whether the group's rules have a feature, or will with its next entry.
func (m *member) reaches(f feature.Feature) bool {
	return f.In(m.applier.Rules()) || f.In(m.nextRules())
}

// RulesOf returns the version of the rules that this node's member of a group follows, 0 if it is not in memory.
func (h *Versions) RulesOf(g ident.GroupID) int {
	if m := h.member(g); m != nil {
		return int(m.applier.Rules())
	}
	return 0
}

// catalog returns this node's member of the newest catalog, or nil.
func (h *shared) catalog() *member { return h.member(ident.GroupID(h.newestCatalog.Load())) }

// NewestCatalog returns the highest catalog that has a member here, or 0. It leaves out except.
func (h *Directory) NewestCatalog(except ident.GroupID) (newest ident.GroupID) {
	for _, m := range h.membersIf(func(m *member) bool { return m.spec.Group.IsCatalog() && m.spec.Group != except }) {
		newest = max(newest, m.spec.Group)
	}
	return newest
}

// AwaitsHeartbeats reports whether a node that is up has not said yet which rules it knows.
func (h *Versions) AwaitsHeartbeats() (awaits bool) {
	h.health.peers.Each(func(_ ident.NodeID, p liveness.Peer) { awaits = awaits || !p.Down && p.Rules == 0 })
	return awaits
}

// KnowsImplicitSessions reports whether all nodes know implicit sessions, and whether Now is good enough to count their commands.
func (h *Versions) KnowsImplicitSessions() bool {
	catalog := h.catalog()
	alone := catalog != nil && atomics.Load(&catalog.info).OnlyVoter
	return h.FleetHas(feature.ImplicitSessions) && (h.clock.agreed.Certain() || alone)
}

// Inherit lets a recovered catalog begin with the rules that the fleet had before. All nodes have said that they know
// those, so the catalog need not hear that again from nodes that may be lost.
func (h *Versions) Inherit(catalog ident.GroupID, rules uint8) {
	h.formerRules.Store(uint32(rules))
	h.heir.Store(uint64(catalog))
}

// inheritedRules returns what Inherit has given this catalog, or 0. The former catalog may never have committed those
// rules, so a node that has gone back to an older program since then still counts.
func (m *member) inheritedRules() uint8 {
	h := m.host
	if ident.GroupID(h.heir.Load()) != m.spec.Group {
		return 0
	}
	rules := min(uint8(h.formerRules.Load()), h.config.Rules)
	h.Health.peers.Each(func(_ ident.NodeID, p liveness.Peer) {
		if p.Rules != 0 {
			rules = min(rules, p.Rules)
		}
	})
	return rules
}

// FleetRules returns the cluster version as far as this node knows it, or 0.
func (h *Versions) FleetRules() uint8 { return h.fleetRules() }

// FleetHas reports whether the catalog's rules have a feature, which means that all nodes know it.
func (h *Versions) FleetHas(f feature.Feature) bool { return f.In(h.fleetRules()) }

// fleetRules returns the rules of the catalog, 0 if this node neither has a member of it nor subscribes.
func (h *shared) fleetRules() (rules uint8) {
	if catalog := h.catalog(); catalog != nil {
		rules = catalog.applier.Rules()
	}
	if h.config.Fleet != nil {
		rules = max(rules, h.config.Fleet.SubscribedRules())
	}
	return rules
}

func (h *shared) followsCatalog() bool { return h.catalog() != nil || h.fleetRules() != 0 }

// KnownRules returns the newest version of the rules that this node knows.
func (h *Versions) KnownRules() uint8 { return h.config.Rules }

// KnownRulesOf returns the newest version of the rules that another node knows, or 0 if its heartbeats have not said so.
func (h *Versions) KnownRulesOf(node ident.NodeID) uint8 { return h.health.peers.Of(node).Rules }

// Assumes is FleetHas for a feature that every release that can join knows. A node without a catalog can take it for granted.
// For a newer feature, the caller must cope with a node that refuses it.
func (h *Versions) Assumes(f feature.Feature) bool { return !h.followsCatalog() || h.FleetHas(f) }
