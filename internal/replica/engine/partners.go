package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
)

// This file decides which nodes get heartbeats. See "Who exchanges heartbeats" in DESIGN.md.

// peerNodes are the other nodes of a member's configuration, as Health.peers has counted them.
type peerNodes struct {
	nodes  []ident.NodeID
	of     *consensus.Configuration
	inline [2]ident.NodeID // where nodes begin
}

// count updates the host's list of nodes that get heartbeats.
func (p *peerNodes) count(m *member) {
	p.of = nil
	if m.running() {
		p.of = m.core.Configuration()
	}
	counted := p.of
	if m.needsOnlyVoters() {
		counted = &consensus.Configuration{Voters: p.of.Voters, Outgoing: p.of.Outgoing}
	}
	if now := routes.Others(counted, m.host.node); !slices.Equal(now, p.nodes) {
		m.host.Health.peers.Count(now, p.nodes, m.host.exec.Monotonic)
		p.nodes = now
	}
}

// review counts the peers of a catalog's member again if it has begun or ceased to need only the voters.
func (p *peerNodes) review(m *member) {
	if !m.spec.Group.IsCatalog() || uint64(m.spec.Group) != m.host.newestCatalog.Load() {
		return
	}
	if few := m.needsOnlyVoters(); m.host.Health.fewLinks.Swap(few) != few {
		p.count(m)
	}
}

// needsOnlyVoters reports whether a member is a learner of a large catalog, and need not hear the other learners.
func (m *member) needsOnlyVoters() bool {
	return m.spec.Group.IsCatalog() && m.running() && m.allowsFewLinks(m.core.Configuration()) &&
		!m.core.Configuration().IsVoter(m.core.ID())
}

// allowsFewLinks is for a catalog's member. It is false during an upgrade, because a node that recovers the catalog
// then must not raise the cluster version without hearing all nodes.
func (m *member) allowsFewLinks(c *consensus.Configuration) bool {
	return liveness.ExceedsFullMesh(c) && feature.FewLinks.In(m.applier.Rules()) && m.hasNewestRules()
}

// largeCatalog returns the configuration of a catalog's member if it allows few links, and else nil. m may be nil.
// Any goroutine may call it.
func (m *member) largeCatalog() *consensus.Configuration {
	if m == nil {
		return nil
	}
	if c := m.info.Load().Config; c != nil && m.allowsFewLinks(c) {
		return c
	}
	return nil
}

// watchDoubtful exchanges heartbeats with the nodes that may be down or behind a broken link, so that calls to them
// fail quickly or find a relay. A node that is short of CPU ignores hearsay, as more heartbeats would add to that.
func (h *Health) watchDoubtful(now int64, own liveness.Vitals) {
	if !h.fewLinks.Load() || h.config.Unreached == nil {
		return
	}
	failed, lost := h.config.Unreached()
	doubtful := slices.Concat(failed, h.Links().Relayed())
	if !own.Starved() {
		doubtful = slices.Concat(doubtful, lost, h.Links().Suspected())
	}
	if len(doubtful) == 0 {
		return
	}
	for _, node := range routes.Others(h.catalog().largeCatalog(), h.node) {
		if slices.Contains(doubtful, node) {
			h.peers.Watch(node, now)
		}
	}
}
