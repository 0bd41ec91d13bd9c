package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// lateAfter is how long a timer may be overdue.
const lateAfter = 30 * time.Second

// LateTimers returns those of the groups that are led here, by group. Timers that wait for a build are Troubles instead, and those of
// archives and of groups that wait for a restore are not due.
func (h *Host) LateTimers() (all []LateTimer) {
	for g, t := range h.troubles.Refused(h.exec.Monotonic()) {
		if h.stillRefuses(g, &t) {
			all = append(all, t)
		}
	}
	now := h.Now().UnixNano()
	for _, info := range h.ActiveIf(func(info *Info) bool { return info.Role == consensus.Leader && info.Sealed == 0 }) {
		m := h.member(info.Group)
		if m == nil || m.applier.Ledger().Dormant {
			continue
		}
		// Each entry fires what is due, so a timer that was set for the past is late only since the last entry.
		a := &m.applier
		if next := a.NextTimer(); next != 0 && now-max(next, a.Time()) >= int64(lateAfter) {
			all = append(all, LateTimer{Group: info.Name, By: time.Duration(now - next)})
		}
	}
	slices.SortFunc(all, func(a, b LateTimer) int { return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.By, b.By)) })
	return all
}

// stillRefuses is true if it cannot look: a group may be unloaded between two tries.
func (h *Host) stillRefuses(g ident.GroupID, t *LateTimer) bool {
	m, u := h.find(g)
	if m == nil {
		return u != nil && u.Timers > 0
	}
	a, refuses := &m.applier, true
	a.TryRead(func(s *rsm.State) {
		if !a.Unloaded() {
			timer := s.Timers.Get(t.Operation, t.Key)
			refuses = timer != nil && timer.Refusals > 0 && a.Leading() != 0 && a.Sealed() == 0
		}
	})
	return refuses
}
