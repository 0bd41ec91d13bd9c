package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// The leader of a small object can be unloaded while its effects or messages only wait. The runner of effects and the
// courier keep how far these have come. The agenda loads the member for the end of a backoff, the runner for a free
// slot, and the courier for each attempt to deliver.

// courierTimeout is when a leader with undelivered messages is loaded if the courier has not asked for it.
const courierTimeout = 10 * time.Minute

// Courier is the part of coordinator.Courier that the engine needs.
type Courier interface {
	MayUnload(ident.GroupID) bool
	Bytes() int64
}

// waitingBytes returns the memory that effects and messages need outside their members.
func (h *shared) waitingBytes() int64 {
	bytes := h.appliers.Effects.SuspendedBytes()
	if h.config.Courier != nil {
		bytes += h.config.Courier.Bytes()
	}
	return bytes
}

// onlyWaits reports whether the member is a leader whose effects, messages and timers let it leave.
func (m *member) onlyWaits() bool {
	h, ld := m.host, &m.applier.Leadership
	if ld.Leading() == 0 || m.outlook().Kind != records.Busy {
		return false
	}
	if m.timersWait() && !m.mayLeaveWaitingTimers() {
		return false
	}
	if m.applier.Ledger().Errands && (h.config.Courier == nil || !h.config.Courier.MayUnload(m.spec.Group)) {
		return false
	}
	return h.waitingBytes() <= h.memory.SuspensionBudget() && ld.EffectsWait(residency.LeastAbsence)
}

// dueWithWork returns when the record of a member with work is due. effectsWait is from StopIdle.
func (m *member) dueWithWork(effectsWait time.Duration) int64 {
	now := m.host.Clock.RoughNow()
	if m.applier.Leadership.Leading() == 0 {
		return now // it is loaded as soon as its leader is gone
	}
	wait := cmp.Or(effectsWait, courierTimeout)
	if m.applier.Ledger().Errands {
		wait = min(wait, courierTimeout)
	}
	if m.timersWait() {
		wait = min(wait, unloadedReviewPause)
	}
	return rsm.Earliest(m.applier.NextDue(), now+int64(wait))
}

// leadsWithWork reports whether a record is that of such a leader. u may be nil.
func leadsWithWork(u *residency.Unloaded) bool {
	return u != nil && u.Work != residency.NoWork && u.Common.Leads()
}

// loadForEffects implements effects.Config.Load. It goes through the event loop, which may still be unloading the
// member.
func (h *loader) loadForEffects(g ident.GroupID) {
	h.loopOf(g).call(func() { h.load(g, false, 0, func(error) {}) })
}

// withLeader calls f with this node's member of a group, which it loads only if that leads and has work. It calls f
// again if that fails because the member was unloaded. found is false if it has not called f.
func (h *loader) withLeader(ctx context.Context, g ident.GroupID, f func(*member) error) (found bool, err error) {
	for {
		m, u := h.find(g)
		if leadsWithWork(u) {
			m, err = h.loaded(ctx, g)
		}
		if m == nil {
			return false, err
		}
		if err = f(m); err == nil || !m.applier.Unloaded() {
			return true, err
		}
		err = nil
	}
}
