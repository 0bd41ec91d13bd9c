package catalog

import (
	"maps"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/placement"
)

// DefaultPartnersKey is the setting that has the fleet's default for [placement.Policy.Partners]. Only a fleet that was
// created with feature.Copysets has it, so an upgrade moves no group.
const DefaultPartnersKey = "default.partners"

// defaultPartners is replicated behavior: another value needs another feature.
const defaultPartners = "6"

// setDefaults gives a new fleet its defaults when its creator registers, which has the catalog's first member. Another
// node may register before it.
func (m *Machine) setDefaults(r *RegisterNode, at moment) {
	_, known := m.nodes[r.ID]
	isNew := r.Has == 1 && !known && m.total() == 0 && m.origin.id == 0
	if !isNew || !feature.Copysets.In(feature.Version(at.rules)) {
		return
	}
	m.settings = maps.Clone(m.settings)
	m.settings[DefaultPartnersKey] = defaultPartners
}

// Sharing returns a copy of the counts of groups whose targets have the same two nodes. It reads no group.
func (m *Machine) Sharing() *placement.Sharing {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.sharing.Clone()
}
