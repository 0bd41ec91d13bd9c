package engine

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// lookAtRows lets a member in memory notice that its rows are damaged, or that a backup no longer needs them.
func (h *shared) lookAtRows(k store.Key) {
	if m := h.member(k.Group); m != nil {
		m.applier.Do(func(*applier.Worker) {})
	}
}

// rowsDamaged makes a member fail, so that it is rebuilt.
func (h *loader) rowsDamaged(k store.Key) {
	h.load(k.Group, false, 0, func(error) { h.lookAtRows(k) })
}

// keepsLog reports whether a leader with rows on disk puts off compaction for a member that is away or is being filled. Snapshots follow each other
// within seconds, and a copy of the rows takes minutes. It gives up when the log has twice their size, or space is short: see
// Level.KeepsLogFor.
func (ml *memberLog) keepsLog(m *member) bool {
	if ml.compactAt == nil || m.core.Role() != consensus.Leader {
		return false
	}
	h, rows := m.host, m.disk.RowBytes()
	if rows == 0 || !h.disk.Rows.Level().KeepsLogFor(ml.fillsLearner(m)) {
		return false
	}
	s := m.core.Status()
	needs := func(p consensus.MemberStatus) bool { return p.Match < ml.compactAt.Index }
	return (s.Asleep && len(s.Behind) > 0 || slices.ContainsFunc(s.Members, needs)) && h.wal.Bytes(m.disk.LogKey()) < 2*rows
}

// fillsLearner reports whether a learner still needs entries that the pending compaction would remove. It runs on the event loop.
func (ml *memberLog) fillsLearner(m *member) bool {
	if ml.compactAt == nil || m.core.Role() != consensus.Leader || len(m.core.Configuration().Learners) == 0 {
		return false
	}
	s := m.core.Status()
	return slices.ContainsFunc(s.Members, func(p consensus.MemberStatus) bool {
		return !s.Config.IsVoter(p.ID) && p.Match < ml.compactAt.Index
	})
}

// NeedsScrub reports whether Resume has found signs that members have lost their rows on disk.
func (h *Maintenance) NeedsScrub() bool { return h.disk.Rows.Suspect() }

// lendMemory gives the cache of rows what the members do not use of their bound.
func (h *loader) lendMemory() {
	switch {
	case h.memory.Limit <= 0 || !h.disk.Rows.IsOpen():
	case h.config.Manual:
		h.disk.Rows.Lend(h.memory.RoomForRows())
	default:
		h.exec.Go(func() { h.disk.Rows.Lend(h.memory.RoomForRows()) }) // heartbeats must not wait
	}
}

// CrowdingGroups returns the groups that have rows on this node's disk while that is short of space, the largest first.
func (h *Maintenance) CrowdingGroups() (all []ident.GroupID) {
	if !h.disk.Rows.Tight() {
		return nil
	}
	sizes := make(map[ident.GroupID]int64)
	for _, k := range h.disk.Rows.Members() {
		sizes[k.Group], _ = h.disk.Rows.Bytes(k)
		all = append(all, k.Group)
	}
	slices.SortStableFunc(all, func(a, b ident.GroupID) int { return cmp.Compare(sizes[b], sizes[a]) })
	return all
}
