package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A bulk restore plants all initial members of a group with the same snapshot. That has no seal, so the group needs no
// entry to be opened. Instead, a member that comes into memory during the restore waits, see
// applier.Applier.AwaitsRestore.

// Plant stores new members with their first states in one transaction, and begins them as a start of the node would. So
// most of them stay on disk. It never touches a member that this node has, and returns the groups that it has planted.
// The caller keeps Start and Destroy from running meanwhile.
func (h *Lifecycle) Plant(specs []Spec, states []resting.FirstState) (planted []ident.GroupID, err error) {
	if h.Trust() == damage.TrustNone || !h.HasRoom() { // with that trust, a member without a record may have voted
		return nil, nil
	}
	members := make([]store.NewMember, 0, len(specs))
	for i := range specs {
		spec := &specs[i]
		if _, hosted := h.directory.Info(spec.Group); hosted || h.types[spec.Type] == nil {
			continue
		}
		m, err := states[i].Stored(spec)
		if err != nil {
			return nil, err
		}
		members, planted = append(members, m), append(planted, spec.Group)
	}
	if len(members) == 0 {
		return nil, nil
	}
	h.TellWitness(slices.Max(planted))
	if err := h.disk.Note(h.store.AddMembers(members)); err != nil {
		return nil, fmt.Errorf("plant restored groups: %w", err)
	}
	w := h.resting.NewResumer(h.types, h.hooks, h.config.Deaths)
	for i := range members {
		if m := &members[i].MemberRecord; w.Leave(m, false) {
			h.maintenance.NoteArrival(m.Key.Group)
		} else {
			err = errors.Join(err, h.resume(m, 0))
		}
	}
	return planted, err
}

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
