package engine

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
)

// upkeep is what a leader knows of the entries that it proposes by itself. The apply worker clears the atomic fields.
type upkeep struct {
	review       *review     // nil unless timers have waited in this leadership
	firing       atomic.Bool // an entry that moves the group's time is under way
	holding      atomic.Bool // an entry that changes which timers wait is under way
	switching    atomic.Bool // the leader's protocol.ItemBuild is not applied or refused yet
	reportedHeld bool        // see reportHeld
}

// nextHold returns the operations whose timers must wait, because a build that would run them cannot. changed says that the group holds others now.
func (m *member) nextHold() (operations []string, changed bool) {
	t := m.applier.TimerOperations()
	if t == nil || m.role != consensus.Leader || m.applier.Sealed() != 0 || m.applier.AwaitsRestore() {
		return nil, false
	}
	for _, operation := range t.All {
		if slices.Contains(t.Unrunnable, operation) || !m.builds().AllKnow(m.applier.Kind(), operation) {
			operations = append(operations, operation)
		}
	}
	return operations, !slices.Equal(operations, t.Held) && m.reaches(feature.TaggedSnapshots)
}

// proposeHold proposes an entry that changes which timers wait, if that is necessary. It comes before any entry that could fire them.
func (u *upkeep) proposeHold(m *member) {
	operations, changed := m.nextHold()
	if !changed || m.queue.evaluation != nil || u.holding.Swap(true) {
		return
	}
	m.proposeBatch([]queue.Proposal{{
		Item: schedule.HoldItem(operations), Done: func([]byte, error) { u.holding.Store(false) },
	}}, m.stamp())
}

// FailedTimers returns how often the command of a timer has failed in groups that were led here.
func (h *Reports) FailedTimers() int64 { return h.troubles.FailedTimers() }

// FailedMessages returns how many messages and replies have failed unnoticed in groups that were led here.
func (h *Reports) FailedMessages() int64 { return h.troubles.FailedMessages() }

// DroppedResults returns how many results of effects have found their objects gone, in groups that were led here.
func (h *Reports) DroppedResults() int64 { return h.troubles.DroppedResults() }

// Timers returns a page of the timers of a group that is led here, with all that was committed before the call. It waits for no transaction.
func (h *Calls) Timers(ctx context.Context, g ident.GroupID, which applier.TimerQuery) (page applier.TimerPage, err error) {
	index, err := h.Committed(ctx, g)
	if err != nil {
		return page, err
	}
	_, err = withLoaded(ctx, h.loader, g, func(m *member) (_ []byte, err error) {
		m.stay.used.Store(true)
		if err = m.applier.AwaitApplied(ctx, index); err == nil {
			page, err = m.applier.Queries.Timers(which)
		}
		return nil, err
	})
	return page, err
}

// proposeDue proposes an entry if a timer of a group that is led here is due, if nobody uses the group, or if it can follow
// a newer behavior or, as the catalog, newer rules. It runs on the event loop.
func (u *upkeep) proposeDue(m *member) {
	if u.reviewTimers(m); m.role != consensus.Leader || u.firing.Load() {
		return
	}
	_, holds := m.nextHold()
	u.reportHeld(m)
	switch next := m.applier.NextDue(); {
	case holds, m.nextBehavior() > 0 && !u.switching.Load(), m.spec.Group.IsCatalog() && m.nextRules() > 0: // all other groups wait for the catalog
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemTime})
	case next == 0 || m.stamp() < next:
	case next == m.applier.TrimDue():
		trim := protocol.TrimRequest()
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemRequest, Body: m.terms().Item(trim.Encode())})
	case m.applier.NextTimer() != 0:
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemTime})
	default:
		u.endUnused(m)
	}
}

// timersAwaitClock reports whether the group has timers, and this node has yet to learn the fleet's time. An entry
// would fire the overdue ones at the time of the group's last entry, which may be long ago.
func (m *member) timersAwaitClock() bool {
	return m.applier.TimerCount() != 0 && m.host.Clock.isTooUnsure(m.published(), &m.applier)
}

// proposeTime proposes an entry that moves the group's time, unless one is under way, the disk is full or the time is
// unknown. Callers try again.
func (u *upkeep) proposeTime(m *member, item protocol.Item) {
	if m.timersAwaitClock() || m.applier.AwaitsRestore() {
		return
	}
	if m.host.Health.reserve.TakesEntries(m.spec.Group) && !m.tablesLackDisk() && !u.firing.Swap(true) {
		m.queue.Push(&queue.Proposal{
			Item: item, Request: protocol.Peek(&item), Done: func([]byte, error) { u.firing.Store(false) },
		})
		m.loop.touch(m)
	}
}

const (
	// wakesPerTick is how many sleeping groups one event loop wakes at a time for their timers, or to elect leaders. So the timers that
	// became due while all nodes were down do not fire all at once, and the groups that a lost node led do not elect all at once.
	wakesPerTick = 64
	// longestNap is how long a group with timers sleeps before its event loop looks at the group's time again: meanwhile the
	// nodes' clocks may have been set forward.
	longestNap = 10 * time.Second
)

// ClockJumped has all members look at their timers now, instead of after longestNap.
func (h *Clock) ClockJumped() { h.eachMember(func(m *member) { m.loop.hasten(m) }) }

// nap returns how long a member can sleep until something is due, 0 if that is now. It is by the group's time, which may be
// ahead of this node's. Without a leader, the group needs some time to elect one.
func (m *member) nap() int64 {
	if _, holds := m.nextHold(); m.pace() == liveness.Leaderless || holds || m.upkeep.reviewDue(m) {
		return 0
	}
	if m.applier.NextDue() == 0 { // only timers that wait. Builds may change, and another leader may know them
		return int64(longestNap) * int64(min(1, m.core.Leader()))
	}
	left := m.applier.NextDue() - m.stamp()
	if m.core.Leader() == 0 {
		left -= 2 * int64(m.applier.Config().ElectionTimeout)
	}
	return max(0, min(left, int64(longestNap)))
}

// wakes reports whether a sleeping member must wake up when something is due. If another node leads its group, that node wakes it.
func (m *member) wakes() bool {
	return m.pace() == liveness.Leaderless || (m.role == consensus.Leader || m.core.Leader() == 0) && m.applier.HasDue()
}

// Groups of some types end when nobody has used them for a time, see group.OnDemand. The group's time tells when that was: it
// moves with every command. After a query, the leader moves it by an entry without commands, but only if it is older than a
// quarter of the time without use. It does so too while the group is watched. So all members know the last use well enough, also
// after a restart, and a group lasts up to a quarter longer.

// noteUse makes all members know that the group is used. It runs on the event loop.
func (u *upkeep) noteUse(m *member) {
	a, now := &m.applier, m.stamp()
	if after := a.RemoveAfter(); after != 0 && now-a.Time() > after/4 && a.Sealed() == 0 && m.role == consensus.Leader {
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemTime})
	}
}

// endUnused proposes the end of the group. It counts only if nothing was applied since the state from which this was decided.
func (u *upkeep) endUnused(m *member) {
	if m.applier.IsWatched() && !m.applier.Ledger().Dormant || m.stamp() < m.applier.UnusedAt() { // the last watcher may just have left
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemTime})
		return
	}
	if last := m.core.LastIndex(); last == m.appliedAt && !u.leaveCut(m) {
		u.proposeTime(m, protocol.Item{Kind: protocol.ItemEndUnused, Body: appendUint64(nil, last)})
	}
}
