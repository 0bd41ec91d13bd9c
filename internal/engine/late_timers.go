package engine

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/refusal"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

const (
	// lateAfter is how long a timer may be overdue.
	lateAfter = 30 * time.Second
	// refusedOften is how often a timer was refused before its try after 31 s: the pauses double from one second on.
	refusedOften = 5
	// refusalLasts is more than the longest of these pauses.
	refusalLasts = 75 * time.Second
)

// A LateTimer stands for the timers of a group that are overdue, or whose commands are refused again and again.
type LateTimer struct {
	Group string
	By    time.Duration // 0 if it is refused
	// Of one that is refused.
	Operation, Key string
	Err            error
	at             int64 // monotonic
}

// refusedTimers has the last timer of each group that was refused often, for at most maxTroubles groups.
type refusedTimers struct {
	mu      sync.Mutex
	byGroup map[ident.GroupID]LateTimer
}

// noteRefused is called when the command of an object's timer has failed.
func (m *member) noteRefused(run *rsm.Run) {
	if run.Timer.Refusals < refusedOften || !refusal.Is(run.Err) {
		return
	}
	r, now := &m.host.refused, m.host.exec.Monotonic()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byGroup == nil {
		r.byGroup = make(map[ident.GroupID]LateTimer)
	}
	if _, known := r.byGroup[m.spec.Group]; !known && len(r.byGroup) == maxTroubles {
		if r.expire(now); len(r.byGroup) == maxTroubles {
			return
		}
	}
	r.byGroup[m.spec.Group] = LateTimer{Group: m.spec.Name, Operation: run.Timer.Operation, Key: run.Timer.Key, Err: run.Err, at: now}
}

func (r *refusedTimers) expire(now int64) {
	maps.DeleteFunc(r.byGroup, func(_ ident.GroupID, t LateTimer) bool { return now-t.at > int64(refusalLasts) })
}

// LateTimers returns those of the groups that are led here, by group. Timers that wait for a build are Troubles instead, and those of
// archives and of groups that wait for a restore are not due.
func (h *Host) LateTimers() (all []LateTimer) {
	r := &h.refused
	r.mu.Lock()
	r.expire(h.exec.Monotonic())
	refused := maps.Clone(r.byGroup)
	r.mu.Unlock()
	for g, t := range refused {
		if h.stillRefuses(g, &t) {
			all = append(all, t)
		}
	}
	now := h.Now().UnixNano()
	for _, info := range h.ActiveIf(func(info *Info) bool { return info.Role == consensus.Leader && info.Sealed == 0 }) {
		m := h.member(info.Group)
		if m == nil || m.applyState.ledgerInfo().Dormant {
			continue
		}
		// Each entry fires what is due, so a timer that was set for the past is late only since the last entry.
		a := &m.applyState
		if next := a.nextTimer.Load(); next != 0 && now-max(next, a.time.Load()) >= int64(lateAfter) {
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
		return u != nil && u.timers > 0
	}
	a := &m.applyState
	if !a.machineMu.TryRLock() {
		return true
	}
	defer a.machineMu.RUnlock()
	if m.unloaded.Load() {
		return true
	}
	timer := a.state.Timers.Get(t.Operation, t.Key)
	return timer != nil && timer.Refusals > 0 && m.leading.Load() != 0 && a.sealed.Load() == 0
}
