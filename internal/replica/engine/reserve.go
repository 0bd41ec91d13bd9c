package engine

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
)

// overdraws reports whether a command would take too much of the reserve. Reserve.CheckCommand cannot know how many others passed it at the same time.
func (l *eventLoop) overdraws(p *inProposal, size int) bool {
	if !l.host.wal.Full() || !p.IsCall() || p.member.spec.Group.IsCatalog() {
		return false
	}
	l.drawn += size
	return l.drawn > reserve.MaxDrawn && !p.member.mayRelease(&p.Item, size) || l.host.Health.reserve.ForGroups() <= 0
}

// trimToRoom removes the entries of a leader's message that the log cannot take now, and returns false if the message must be ignored. Without its
// entries the message still serves as a heartbeat, and the leader sends them again.
func (l *eventLoop) trimToRoom(m *member, msg *consensus.Message) bool {
	r := &l.host.Health.reserve
	switch {
	case l.blocked:
		msg.Entries = nil
	case !r.TakesEntries(m.spec.Group):
		batched := 0
		if l.batch != nil {
			batched = l.batch.Size()
		}
		return r.Trim(msg, &m.spec, m.published().Config, m.core, batched)
	}
	return true
}

// checkElection returns an error instead of loading a member that has to elect a leader, if a disk is full and memory is short. An
// election needs an entry. Without room for it the group never sleeps, so its members could not be unloaded again.
func (h *loader) checkElection(g ident.GroupID) error {
	if !h.memory.Exceeds(1) || !h.health.reserve.AnyDiskFull() {
		return nil
	}
	if _, u := h.find(g); u != nil && h.directory.infoOf(g, u).Leader == 0 {
		return errortable.Errorf(errortable.ErrDiskFull,
			"group %q: a disk is full, and node %s has no memory for another election; free some space", u.Name, h.node)
	}
	return nil
}
