package residency

import (
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
)

// agenda has the unloaded members whose groups have something to do at a later time. Shortly before that, the leader is loaded.
// If there is none, one member is loaded and campaigns. The others vote as records.
//
// It goes by the time of the groups, not by the monotonic clock, so that a leap of the clocks moves nothing.
type agenda struct {
	// Idle groups and those with work have a queue each, so that a backlog of one kind does not hold up the other.
	idle, busy duequeue.Queue[ident.GroupID] // guarded by Table.mu, like the next two
	listing    bool                          // not all members are listed yet
	at         int64                         // monotonic time at which time was set
	// time follows the time of the fleet, but like the time of a group it never goes back.
	time     atomic.Int64
	underWay atomic.Int32 // loads and elections that were begun here
}

const (
	// agendaLead is how long before its due time a member is loaded. That leaves time for an election.
	agendaLead = 2 * time.Second
	// LeastAbsence is how far away its due time must be for a member to be unloaded.
	LeastAbsence = agendaLead + time.Second
	// agendaRetry is the least time between two looks at a member, and between the campaigns of two members of a group.
	agendaRetry = 500 * time.Millisecond
	// MaxUnderWay is how many members a node loads, or lets campaign, at a time. So when very many timers are due, they fire at the pace of the fleet.
	MaxUnderWay = 512
	// agendaLooks is how many members of each queue a node looks at with each heartbeat.
	agendaLooks = 16 * MaxUnderWay
	// longestRetry is the most time between two looks at a member that is due.
	longestRetry = 10 * time.Second
)

// queueOf returns the queue for a record with some work.
func (a *agenda) queueOf(work Work) *duequeue.Queue[ident.GroupID] {
	if work == NoWork {
		return &a.idle
	}
	return &a.busy
}

// moveDue sets when a record is due, 0 for never.
func (t *Table) moveDue(row *unloadedRow, due int64) {
	if row.Due == due {
		return
	}
	if row.Due != 0 {
		duequeue.Remove(t.agenda.queueOf(row.Work), row.ticket)
	}
	if row.Due, row.waited = due, false; due != 0 {
		row.ticket = duequeue.Add(t.agenda.queueOf(row.Work), row.group, due-int64(agendaLead))
	}
}

// Listing says whether a start still adds members. Meanwhile none is due. The time of the agenda will be at least latest.
func (t *Table) Listing(listing bool, latest int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.agenda.time.Store(max(t.agenda.time.Load(), latest))
	t.agenda.listing = listing
}

// MayLeaveUntil reports whether a due time is far enough away for a member to be unloaded. now is the time of the fleet.
func (t *Table) MayLeaveUntil(due, now int64) bool {
	return due > max(now, t.agenda.time.Load())+int64(LeastAbsence)
}

// Due moves the agenda to the time of the fleet. It returns members to load, for each of which the caller must call
// Kept. It returns none for the zero Room.
//
// turn says how many other members of a group come before this one, and is negative to leave it on disk. It runs while the table is locked.
func (t *Table) Due(
	monotonic, fleet int64, room Room, turn func(ident.GroupID, *Unloaded) int,
) (load []ident.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := &t.agenda
	now := a.time.Load()
	if a.at != 0 {
		now += (monotonic - a.at) / 8 * 7
	}
	now = max(now, fleet)
	a.time.Store(now)
	if a.at = monotonic; a.listing || room == (Room{}) {
		return nil
	}
	slots := MaxUnderWay - int(a.underWay.Load())
	lookAtFirst := func(queue *duequeue.Queue[ident.GroupID]) (found bool) {
		g, due := duequeue.First(queue, now)
		if !due || len(load) >= slots {
			return false
		}
		next := t.unloaded.row(g)
		again := min(max(agendaRetry, time.Duration(now-next.Due)/2), longestRetry) // also if the load fails
		switch others := turn(g, new(t.unloaded.member(next))); {
		case others < 0:
		case others > 0 && !next.waited:
			next.waited, again = true, time.Duration(others)*agendaRetry
		case next.Work == HasEffects && room.Effects <= 0: // transactions must not wait behind it
			again = agendaRetry
		default:
			load = append(load, g)
			room.take(next)
		}
		duequeue.Move(queue, next.ticket, now+int64(again))
		return true
	}
	for looks, found := agendaLooks, true; looks > 0 && found; looks-- {
		busy := lookAtFirst(&a.busy)
		found = room.Timers > 0 && lookAtFirst(&a.idle) || busy
	}
	a.underWay.Add(int32(len(load)))
	return load
}

func (r *Room) take(row *unloadedRow) {
	switch row.Work {
	case NoWork:
		r.Timers -= BytesToLoad(row.Size)
	case HasEffects:
		r.Effects -= BytesToLoad(row.Size)
	}
}

// LookAtOverdue makes Due look at all members that are due again, without waiting for their retries.
func (t *Table) LookAtOverdue() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.agenda.time.Load()
	for place := range uint32(t.unloaded.count + len(t.unloaded.free)) {
		if row := t.unloaded.at(place); row.group != 0 && row.Due != 0 && row.Due-int64(agendaLead) <= now {
			duequeue.Move(t.agenda.queueOf(row.Work), row.ticket, now)
		}
	}
}

// Kept says that the load and the election of a member that was due have ended.
func (t *Table) Kept() { t.agenda.underWay.Add(-1) }
