package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/codec"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// An entry of the log must do the same on all members, also while nodes are upgraded one after another. So each group has a
// version of its rules, which is part of the replicated state. The leader raises it by an entry once the catalog follows the
// newer rules. The catalog does so once the heartbeats of all nodes have said that their programs know them. So until the last node is
// upgraded, every node can go back to the older program.
//
// To change what an entry does, here, in the session table or in a machine of this module:
//
//  1. add one to newestRules, and a line to its comment;
//  2. keep the old behavior where applyState.rules, or Meta.Rules in a machine, is lower;
//  3. do not write entries that older programs cannot read while the version is lower.
//
// A member whose program does not know the group's rules, as after a downgrade, stops.
const (
	firstRules = 1
	// newestRules is the newest version that this program knows. Version 1 is where a group starts. Version 2 knows the
	// entries that ask for a checksum. Version 3 knows the wide form of package codec.
	newestRules = codec.WideRules
)

// nextRules returns the version to which the leader can raise the group's rules, 0 if there is none.
func (m *member) nextRules() uint8 {
	now := uint8(m.applyState.rules.Load())
	if now >= m.host.rules {
		return 0
	}
	known := m.host.rules
	if !m.spec.Group.IsCatalog() {
		if catalog := m.host.catalog(); catalog != nil {
			// All nodes have said that they know its rules, also those that are not heard now.
			if known = min(known, uint8(catalog.applyState.rules.Load())); known > now {
				return known
			}
			return 0
		}
	}
	l := &m.host.liveness
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range m.core.Configuration().All() {
		if node := ident.NodeID(p.Node); node != m.host.node {
			if l.peers[node] == nil {
				return 0
			}
			known = min(known, l.peers[node].rules)
		}
	}
	if m.spec.Group.IsCatalog() { // all nodes will follow it, and a catalog that was recovered has only one member at first
		for _, p := range l.peers {
			known = min(known, p.rules)
		}
	}
	if known <= now {
		return 0
	}
	return known
}

// readableRules returns the newest version of the rules that all nodes know. It may be ahead of the group's, and differ between members. So it
// only chooses the form of what does not become part of the replicated state.
func (m *member) readableRules() int {
	rules := m.applyState.rules.Load()
	if rules < uint32(m.host.rules) {
		if catalog := m.host.catalog(); catalog != nil {
			rules = max(rules, catalog.applyState.rules.Load())
		}
	}
	return int(rules)
}

// catalog returns this node's member of the newest catalog, or nil.
func (h *Host) catalog() *member {
	id := ident.GroupID(h.newestCatalog.Load())
	if id == 0 {
		return nil
	}
	return h.member(id)
}

// followRules puts a version of the rules in force. All members do so at the same index.
func (m *member) followRules(version uint8) error {
	if version > m.host.rules {
		return fmt.Errorf("the group follows rules of version %d and this program knows %d: upgrade this node: %w", version, m.host.rules, ErrUnknownVersion)
	}
	m.applyState.rules.Store(max(m.applyState.rules.Load(), uint32(version)))
	return nil
}
