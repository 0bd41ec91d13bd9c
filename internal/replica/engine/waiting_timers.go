package engine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// reviewPause is how often a leader looks for a voter that can run the timers that wait, while builds differ.
const reviewPause = 2 * time.Second

// unloadedReviewPause is how soon a leader is loaded again that has left timers waiting.
const unloadedReviewPause = time.Minute

// timersWait reports whether the group has timers that wait for a build.
func (m *member) timersWait() bool { return m.applier.TimersWait() && m.applier.HasDue() }

// mayLeaveWaitingTimers reports whether a leader may be unloaded although timers wait. Its record does not notice a new
// build, so it stays while there is room.
func (m *member) mayLeaveWaitingTimers() bool {
	_, holds := m.nextHold()
	r := m.upkeep.review
	reviewed := r != nil && !r.running && !m.upkeep.reviewDue(m)
	return reviewed && !holds && (m.stay.early.Load() || m.host.memory.Excess() > 0)
}

// A review is the leader's last look at the timers that wait. Only the event loop uses it.
type review struct {
	of       *applier.TimerOperations
	builds   *appversion.Fleet
	term     uint64
	unmarked bool  // single timers may have to be held or released
	again    int64 // monotonic time of the next one although nothing has changed, 0 for never
	running  bool
}

// reviewDue reports whether the leader must look at the timers that wait.
func (u *upkeep) reviewDue(m *member) bool {
	a, r := &m.applier, u.review
	if !a.TimersWait() || m.applier.Leadership.Leading() == 0 || a.Sealed() != 0 {
		return false
	}
	if r == nil {
		return true
	}
	outdated := r.of != a.TimerOperations() || r.term != a.Leadership.Leading() || r.builds != m.host.Versions.Mixed()
	return !r.running && (outdated || r.again != 0 && r.again <= m.loop.now())
}

// reviewTimers holds the single timers that this build cannot read and releases those that it can, see schedule.HoldItem. If the build of another voter can
// run the timers of an object, it hands the group over. It runs on the event loop.
func (u *upkeep) reviewTimers(m *member) {
	if !u.reviewDue(m) || m.timersAwaitClock() {
		return
	}
	a, last := &m.applier, u.review
	r := &review{of: a.TimerOperations(), builds: m.host.Versions.Mixed(), term: m.applier.Leadership.Leading(), running: true}
	u.review = r
	r.unmarked = last == nil || last.unmarked || last.of != r.of || last.term != r.term
	marks := r.unmarked && m.reaches(feature.HeldTimers)
	m.applier.Do(func(w *applier.Worker) {
		var item protocol.Item
		if marks {
			item = w.State().HoldTimersItem()
		}
		o := u.offerForTimers(m, w)
		unsettled := w.State().Build.Withheld() != nil || w.State().IsObject() && m.host.Versions.Mixed() != nil
		m.loop.call(func() {
			if r.unmarked = r.unmarked && (!marks || len(item.Body) > 0); unsettled || r.unmarked {
				r.again = m.loop.now() + int64(reviewPause)
			}
			u.reviewed(m, r, item, o)
		})
	})
}

// offerForTimers returns who else may run a timer that waits in an object. It runs on the apply worker.
func (u *upkeep) offerForTimers(m *member, w *applier.Worker) *handover.Offer {
	if !w.State().IsObject() {
		return nil
	}
	m.builds().GuardShape(w.State())
	w.Publish()
	w.ReportDrift()
	for first := range w.State().Timers.Waiting() {
		for _, operation := range w.State().Timers.WaitingOperations() {
			// It is a guess, since the other build may not read the argument.
			if o := m.advisor().OfferFor(w.State(), []string{operation}, uint64(first.At), nil); o.HasVoters() {
				return o
			}
		}
		break
	}
	return nil
}

func (u *upkeep) reviewed(m *member, r *review, item protocol.Item, o *handover.Offer) {
	if r.running = false; m.applier.Unloaded() || !m.running() || m.applier.Leadership.Leading() != r.term {
		return
	}
	m.loop.touch(m)
	if o != nil {
		m.handOver(o)
	}
	if len(item.Body) == 0 || m.fenced != 0 || m.queue.evaluation != nil || !m.host.Health.reserve.TakesEntries(m.spec.Group) {
		return
	}
	r.running = true
	u.proposeHold(m)
	m.proposeBatch([]queue.Proposal{{Item: item, Done: func(_ []byte, err error) {
		m.loop.call(func() {
			if r.running = false; err == nil {
				r.again = m.loop.now() // there may be more
			}
		})
	}}}, m.stamp())
}

// forgetWithheld lets a former leader forget that it could not write. Its timers would count as waiting, and keep it in memory.
func (u *upkeep) forgetWithheld(m *member) {
	if u.review = nil; m.applier.TimerOperations() != nil {
		m.applier.Do(func(w *applier.Worker) {
			if w.State().Build.Withheld() != nil {
				w.State().Build.Withhold(nil)
				w.Publish()
			}
		})
	}
}

// lateAfter is how long a timer may be overdue.
const lateAfter = 30 * time.Second

// LateTimers returns those of the groups that are led here, by group. Timers that wait for a build are Troubles instead, and those of
// archives and of groups that wait for a restore are not due.
func (h *Reports) LateTimers() (all []trouble.LateTimer) {
	for g, t := range h.troubles.Refused(h.exec.Monotonic()) {
		if h.stillRefuses(g, &t) {
			all = append(all, t)
		}
	}
	now := h.clock.Now().UnixNano()
	for _, info := range h.directory.LeadingIf(func(info *Info) bool { return info.Sealed == 0 }) {
		m := h.member(info.Group)
		if m == nil || m.applier.Ledger().Dormant {
			continue
		}
		// Each entry fires what is due, so a timer that was set for the past is late only since the last entry.
		a := &m.applier
		if next := a.NextTimer(); next != 0 && now-max(next, a.Time()) >= int64(lateAfter) {
			all = append(all, trouble.LateTimer{Group: info.Name, By: time.Duration(now - next)})
		}
	}
	slices.SortFunc(all, func(a, b trouble.LateTimer) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.By, b.By))
	})
	return all
}

// stillRefuses is true if it cannot look: a group may be unloaded between two tries.
func (h *Reports) stillRefuses(g ident.GroupID, t *trouble.LateTimer) bool {
	m, u := h.find(g)
	if m == nil {
		return u != nil && u.Timers > 0
	}
	a, refuses := &m.applier, true
	a.TryRead(func(s *rsm.State) {
		if !a.Unloaded() {
			timer := s.Timers.Get(t.Operation, t.Key)
			refuses = timer != nil && timer.Refusals > 0 && a.Leadership.Leading() != 0 && a.Sealed() == 0
		}
	})
	return refuses
}

// reportHeld records which timers wait. It runs on the leader's event loop.
func (u *upkeep) reportHeld(m *member) {
	var waiting []string
	if t := m.applier.TimerOperations(); t != nil && m.applier.Sealed() == 0 {
		waiting = t.Waiting
	}
	if len(waiting) > 0 || u.reportedHeld {
		u.reportedHeld = len(waiting) > 0
		m.host.troubles.Set(&m.spec, trouble.TimersWait, strings.Join(waiting, ", "))
	}
}

// inheritReport takes over the report of waiting timers that a leader may have left when it was unloaded.
func (u *upkeep) inheritReport(m *member, leadsOn bool) {
	u.reportedHeld = leadsOn
	if !leadsOn {
		m.host.troubles.Set(&m.spec, trouble.TimersWait, "")
	}
}
