package engine

import (
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/engine/duequeue"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/store"
)

// agenda has the unloaded members whose groups have something to do at a later time, see nextDue. Shortly before that, the leader is loaded.
// If there is none, one member is loaded and campaigns. The others stay on disk until a message loads them, and watch the leader's node meanwhile.
//
// It goes by the time of the groups, not by the monotonic clock, so that a leap of the clocks moves nothing.
type agenda struct {
	queue    duequeue.Queue[ident.GroupID] // guarded by Host.mu, like the next two
	resuming bool                          // not all members are listed yet
	at       int64                         // monotonic time at which time was set
	// time follows Host.Now, but like the time of a group it never goes back.
	time     atomic.Int64
	underWay atomic.Int32 // loads and elections that were begun here
}

const (
	// agendaLead is how long before its due time a member is loaded. That leaves time for an election.
	agendaLead = 2 * time.Second
	// leastAbsence is how far away its due time must be for a member to be unloaded.
	leastAbsence = agendaLead + time.Second
	// agendaRetry is the least time between two looks at a member, and between the campaigns of two members of a group.
	agendaRetry = 500 * time.Millisecond
	// maxUnderWay is how many members a node loads, or lets campaign, at a time. So when very many timers are due, they fire at the pace of the fleet.
	maxUnderWay = 512
	// agendaLooks is how many members a node looks at with each heartbeat.
	agendaLooks = 16 * maxUnderWay
)

// dueAfterStart is nextDue for a member that a start has left on disk.
func dueAfterStart(d store.Due, removeAfter time.Duration) int64 {
	if d.Timers > 0 || removeAfter == 0 {
		return d.Timer
	}
	return endsUnusedAt(d.Time, int64(removeAfter))
}

// mayLeaveUntilDue reports whether the agenda can look after what the group has to do later.
func (m *member) mayLeaveUntilDue() bool {
	if !m.hasDue() {
		return true
	}
	// Timers that wait need a leader that watches the builds. A group whose time is ahead of the clocks counts it by itself, see stamp.
	a, now := &m.applier, m.host.Now().UnixNano()
	groupTime := a.Time()
	if m.role == consensus.Leader {
		groupTime = m.stamp() // what it has counted since the last entry is only in its memory
	}
	return !a.TimersWait() && groupTime <= now+int64(liveness.ClockTolerance) && m.nextDue() > max(now, m.host.agenda.time.Load())+int64(leastAbsence)
}

// keepAppointments loads the members that have something to do soon. It runs with each heartbeat.
func (h *Host) keepAppointments() {
	a := &h.agenda
	if h.clock.Ahead() == 0 {
		return // this node's own clock may be wrong
	}
	h.mu.Lock()
	monotonic := h.exec.Monotonic()
	now := a.time.Load()
	if a.at != 0 {
		now += (monotonic - a.at) / 8 * 7
	}
	now = max(now, h.Now().UnixNano())
	a.time.Store(now)
	a.at = monotonic
	room := maxUnderWay - int(a.underWay.Load())
	full := h.wal.Full() // timers need entries of the log. So only leaders are loaded then, for leaveFullDisk
	if a.resuming || h.refusesLoads(1) || full && h.exceeds(1) {
		room = 0
	}
	var load []ident.GroupID
	for looks := agendaLooks; looks > 0 && len(load) < room; looks-- {
		g, due := a.queue.First(now)
		if !due {
			break
		}
		next := h.unloaded.row(g)
		u := new(h.unloaded.member(next))
		again := min(max(agendaRetry, time.Duration(now-u.due)/2), longestNap) // also if the load fails
		switch info := h.infoOf(next.group, u); {
		case info.Leader != 0 && info.Leader != h.node, !h.tally(u).Quorum():
		case full && (info.Leader == 0 || !h.othersHaveRoom(u)):
		case info.Leader == 0 && !next.waited && h.turnIn(next.group, u) > 0:
			next.waited, again = true, time.Duration(h.turnIn(next.group, u))*agendaRetry
		default:
			load = append(load, next.group)
		}
		a.queue.Move(next.ticket, now+int64(again))
	}
	h.mu.Unlock()
	for _, g := range load {
		a.underWay.Add(1)
		if done := func(error) { a.underWay.Add(-1) }; h.checkElection(g) == nil {
			h.load(g, true, 0, done)
		} else {
			done(nil)
		}
	}
}

// othersHaveRoom reports whether a majority of a group's voters is on other nodes that are alive, and whose disks are not full.
func (h *Host) othersHaveRoom(u *unloadedMember) bool {
	t := h.tally(u)
	return 2*(t.Up-t.Here-t.Full) > t.All
}

// turnIn returns how many other members of a group without a leader campaign before this one. Each voter whose node is alive is the first in
// about as many groups, and learners come last.
func (h *Host) turnIn(g ident.GroupID, u *unloadedMember) int {
	t := h.tally(u)
	if t.Here == 0 {
		return t.Up
	}
	return (t.Before + int(uint64(g)%uint64(t.Up))) % t.Up
}
