package engine

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A bulk restore plants all initial members of a group with the same snapshot. That has no seal, so the group needs no
// entry to be opened. Instead, a member that comes into memory during the restore waits, see
// applier.Applier.AwaitsRestore.

// NoteRestoreEnded lets the members that have waited for a restore go on at once. Otherwise that may take ten seconds.
func (h *Lifecycle) NoteRestoreEnded() {
	h.members.LookAtOverdue()
	h.loader.openRestored()
}

// openRestored opens the members in memory whose restore is complete. It runs with each heartbeat.
func (h *loader) openRestored() {
	if !h.appliers.SomeAwaitRestore.Swap(false) {
		return
	}
	waiting := h.membersIf(func(m *member) bool { return m.applier.AwaitsRestore() })
	slices.SortFunc(waiting, func(a, b *member) int { return cmp.Compare(a.spec.Group, b.spec.Group) })
	for _, m := range waiting {
		if m.applier.OpenIfRestored() {
			m.whileRunning(func() {
				m.leadingChanged()
				m.loop.hasten(m)
			})
		}
	}
}

// refusalDuringRestore returns why a leader that waits for a restore must not append an item, or nil. Such a group can
// only be removed.
func (m *member) refusalDuringRestore(item *protocol.Item) error {
	if !m.applier.AwaitsRestore() || item.Kind == protocol.ItemSeal || item.Kind == protocol.ItemUnseal {
		return nil
	}
	return m.applier.RestoreError()
}
