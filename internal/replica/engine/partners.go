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
	if m.spec.Group.IsCatalog() && p.of != nil && liveness.LeftToMesh(p.of) { // see updateMesh
		counted = &consensus.Configuration{Voters: p.of.Voters, Outgoing: p.of.Outgoing}
	}
	if now := routes.Others(counted, m.host.node); !slices.Equal(now, p.nodes) {
		m.host.Health.peers.Count(now, p.nodes, m.host.exec.Monotonic)
		p.nodes = now
	}
}

// updateMesh has the mesh count the nodes that the catalog's member does not. All nodes are linked during an upgrade,
// because one that recovers the catalog then must not raise the cluster version without hearing all others.
func (h *Health) updateMesh() {
	var config *consensus.Configuration
	if m := h.catalog(); m != nil {
		config = m.published().Config
	}
	rules := h.fleetRules()
	allowsFew := feature.FewLinks.In(rules) && !feature.CanRise(rules, h.config.Rules)
	now, before := h.mesh.Update(h.node, config, h.config.Fleet, allowsFew)
	h.peers.Count(now, before, h.exec.Monotonic)
}

// watchDoubtful exchanges heartbeats with the nodes that may be down or behind a broken link, so that calls to them
// fail quickly or find a relay. A node that is short of CPU ignores hearsay, as more heartbeats would add to that.
func (h *Health) watchDoubtful(now int64, own liveness.Vitals) {
	if !h.mesh.FewLinks() || h.config.Unreached == nil {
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
	for _, node := range h.mesh.Others() {
		if slices.Contains(doubtful, node) {
			h.peers.Watch(node, now)
		}
	}
}
