package engine

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// A member that has slept for group.Config.UnloadAfter is unloaded: its state, sessions, core and buffers leave the
// memory, and it becomes a record. It sleeps on from that when it is loaded again, see reload.go. So a leader still
// leads, and the next call needs no election. Timers, and the time at which a group ends unused, pass to the agenda.
//
// Such a member takes a snapshot first, since it may stay away for long. A small object that leaves early needs none,
// and keeps its last entries as a tail. It leaves early if memory is short, see memory.go, or if it is one of many
// followers.
//
// Members with hooks stay loaded, and so does the catalog. See waiting_leader.go for effects and messages, and
// idle_watches.go for watchers. A leader also waits for the transaction functions that have called it, see
// staysForTrials.

// MayElect returns false if most of the voters' nodes of a group are gone, as far as this node knows.
func (h *Directory) MayElect(g ident.GroupID) bool {
	m, u := h.find(g)
	if u != nil {
		return h.health.tally(u).Quorum()
	}
	return m == nil || m.published().Config == nil || !h.health.peers.LacksQuorum(m.published().Config)
}

// ExpectVisits names the types whose objects the fleet is visiting for a new consumer. Such a member leaves the memory
// soon after its first load since the deploy. Otherwise tens of thousands would stay, and slow down the garbage
// collector.
func (h *Directory) ExpectVisits(types []string) { h.memory.ExpectVisits(types) }

// tally counts the voters of an unloaded member's group.
func (h *Health) tally(u *residency.Unloaded) liveness.Tally {
	return h.peers.Tally(u.AppendVoters(make([]consensus.Member, 0, 9)))
}

// residence decides how long a member stays in memory. Any goroutine may use its atomic fields.
type residence struct {
	bytes     int64       // counted in eventLoop.bytes
	unloadAt  int64       // monotonic time at which it is unloaded if it sleeps on
	used      atomic.Bool // by local queries, which do not wake the group
	early     atomic.Bool // memory is short, so it does not wait for UnloadAfter
	probation uint8       // unless 0, it leaves the memory when its calls end, see residency.Memory.Probation
	visited   bool        // it was probably loaded only for a visit, see ExpectVisits
	examined  bool        // it leads on without a new entry, so the findings about its tables still hold
	folds     bool        // it was loaded to take a snapshot
	loadedAt  uint32      // see secondOf; 0 if it was never unloaded
}

const (
	// unloadRetry is how soon the event loop looks again at a member that waits for its snapshot.
	unloadRetry = time.Second
	// unloadsPerTick is how many members one event loop unloads at a time.
	unloadsPerTick = 512
	// visitStay is how long a member sleeps after a visit before it is unloaded. Several consumers may visit it in turn.
	visitStay = 2 * time.Second
	// manyMembers is the number of members in an event loop from which on the followers of small objects do not wait for
	// UnloadAfter. Their records do the same job.
	manyMembers = 1024
	// leadersTail is the longest tail with which a leader leaves. Each load applies it again.
	leadersTail = 8
)

// idle reports whether a record can take the member's place.
func (m *member) idle() bool {
	if !m.isUnused() {
		return false
	}
	if m.hasWork() && m.onlyWaits() {
		return m.mayLeaveUntilDue()
	}
	return m.applier.Leadership.Effects().Runs() == 0 && (!m.hasWork() && m.mayLeaveUntilDue() || m.onlyFollows())
}

// isUnused reports whether no call, watched query or hook needs the member.
func (m *member) isUnused() bool {
	changesLeader := m.handover.Awaited() || m.campaigns || len(m.election.electing) > 0
	hasCalls := m.awaitsCall || !m.queue.isEmpty() || m.inflight.Len() > 0 || m.reads.Arrived()+m.reads.Len() > 0
	return m.fenced == 0 && !changesLeader && !hasCalls && m.leaseChange == (leaseChange{}) && !m.applier.ServesProgram()
}

// onlyFollows reports whether the member's record would do its whole job: the leader looks after whatever is pending.
func (m *member) onlyFollows() bool {
	return m.role == consensus.Follower && m.core.Leader() != 0 && m.outlook().Work() != residency.WorkUnknown
}

// isSpare reports whether the member is a follower that need not wait for UnloadAfter.
func (m *member) isSpare() bool { return scheduleOf(m.loop).Len() > manyMembers && m.onlyFollows() }

// unloadAfter returns how long the member sleeps before it is unloaded. 0 means never.
func (m *member) unloadAfter() time.Duration {
	if m.stay.visited {
		return min(m.applier.UnloadAfter(), visitStay)
	}
	return m.applier.UnloadAfter()
}

// unloadIn sets when a sleeping member is unloaded. 0 means never.
func (r *residence) unloadIn(m *member, d time.Duration) {
	if r.unloadAt = duequeue.Never; d > 0 {
		r.unloadAt = m.loop.now() + int64(d)
	}
}

// putOff lets a sleeping member wait before the next attempt to unload it.
func (l *eventLoop) putOff(m *member, as liveness.Pace, d time.Duration) {
	if m.pace() != liveness.Leaderless {
		l.setPace(m, as)
	}
	m.stay.unloadIn(m, d)
	l.hasten(m)
}

// mayUnload takes a turn to unload a member, if there is one.
func (l *eventLoop) mayUnload() bool {
	return l.host.loader.saver.HasRoom() && l.unloads.Take()
}

// leaveSoon is called when a member may no longer have to wait before it is unloaded.
func (m *member) leaveSoon() {
	switch l := m.loop; {
	case m.pace() != liveness.Leaving:
	case l.mayUnload(): // while it is in the cache
		l.unload(m)
	default:
		l.putOff(m, liveness.Leaving, 1)
	}
}

// unload unloads a sleeping member. If that must wait, it is put off: for long if the member was used or has something to do.
func (l *eventLoop) unload(m *member) {
	if wait := m.staysForTrials(); wait > 0 {
		l.putOff(m, liveness.Asleep, wait)
		return
	}
	l.unloadDespiteTrials(m)
}

// unloadDespiteTrials is unload without regard for transaction functions, which may then have to run again.
func (l *eventLoop) unloadDespiteTrials(m *member) {
	h, after := l.host, m.unloadAfter()
	h.memory.StopSparing(m.spec.Group)
	if after == 0 || m.stay.used.Swap(false) || !m.idle() || m.log.keepsLog(m) {
		l.putOff(m, liveness.Asleep, after)
		return
	}
	full := h.wal.Full()
	switch {
	case (full || h.Health.StoreFull()) && m.applier.ReplaysQuickly(m.core):
		// Nothing is written, so that queries cannot fill the memory.
	case full:
		l.putOff(m, liveness.Asleep, after) // see shrinkLog
		return
	case m.keepsTail():
	case m.saveBeforeLeaving():
		l.putOff(m, liveness.Leaving, min(after, unloadRetry))
		return
	}
	rested, ok := m.core.Rest()
	var effectsWait time.Duration
	if ok && m.role == consensus.Leader && h.memory.Churns() && m.mayAnswerAsRecord() {
		h.cacheState(&m.applier, m.builds())
	}
	if ok {
		effectsWait, ok = m.applier.StopIdle(residency.LeastAbsence)
	}
	if !ok {
		l.putOff(m, liveness.Leaving, min(after, unloadRetry/4))
		return
	}
	saved, _ := m.core.SnapshotIndex()
	if !full && !m.log.unlogged && saved == rested.Index && m.disk.SavedVote() == durable.VoteOf(m.core.HardState()) {
		l.openBatch().Delete(m.disk.LogKey())
		m.log.unlogged = true
	}
	l.writeCommit(m)
	l.leave(m, rested, effectsWait)
}

// tail returns the size of the entries behind the snapshot of a small object, and 0 for any other member.
func (m *member) tail() uint8 {
	sn := &m.applier.Snapshots
	if !m.applier.IsObject() || sn.SnapshotSize() > durable.LongSnapshot {
		return 0
	}
	saved, _ := m.core.SnapshotIndex()
	return residency.TailOf(m.core.LastIndex()-saved, sn.LogBytes())
}

// keepsTail reports whether the member leaves without a snapshot, although it has new entries.
func (m *member) keepsTail() bool {
	longest, wanted := uint8(residency.MaxTail/2), m.stay.early.Load() || m.isSpare() || m.host.memory.States.IsFull()
	if m.leadsWithoutSome() { // otherwise the returning node would need a snapshot
		longest, wanted = residency.MaxTail, true
	} else if m.role == consensus.Leader { // among many, the sweep writes the snapshots at a fraction of the cost
		longest, wanted = leadersTail, wanted || scheduleOf(m.loop).Len() > manyMembers
	}
	if tail := m.tail(); tail == 0 || tail > longest || m.stay.folds || !wanted {
		return false
	}
	return m.outlook().Work() != residency.WorkUnknown && m.hasPlainTail() && m.host.loader.records.HasRoom()
}

// saveBeforeLeaving has a snapshot or a mark written that the member needs before it is unloaded. It returns false if
// the disk has everything.
func (m *member) saveBeforeLeaving() (waits bool) {
	h, l, a := m.host, m.loop, &m.applier
	// A member that has applied nothing needs a snapshot too. A large state needs no other snapshot if its log is
	// short: to apply that again takes about as long as to load the state.
	saved, _ := m.core.SnapshotIndex()
	large := a.Snapshots.SnapshotSize() >= a.Config().SnapshotLeast && !a.Snapshots.Bloated() && !m.stay.folds
	stored := a.ReplaysQuickly(m.core) && (saved == m.core.LastIndex() || large)
	// The disk must also say that the member has nothing to do, so that the next start leaves it there.
	mark := a.MarkAt(m.core.LastIndex())
	if t := mark.Trouble; t != nil {
		t.Leader = m.published().Leader
		t.Boot = h.Health.peers.Of(t.Leader).Boot
	}
	startLoads := mark.Index == 0 || !m.mayStayOnDisk()
	switch {
	case stored && (startLoads || m.disk.Mark().Equal(mark)):
		return false
	case !a.Snapshots.MaySnapshot(l.now()):
	case !m.core.Asleep(): // a message of this iteration has woken it, and its last entries may never be committed
	case stored:
		h.loader.saver.SaveIdle(&a.Snapshots, func() error { return m.disk.SaveIdle(mark, m.fence) }, func() { l.call(m.leaveSoon) })
	default:
		h.loader.saver.SaveLast(&a.Snapshots)
	}
	return true
}

// leave replaces a member that has stopped by its record. effectsWait is from StopIdle.
func (l *eventLoop) leave(m *member, rested consensus.Rested, effectsWait time.Duration) {
	h, a, info := l.host, &m.applier, m.published()
	if m.stay.early.Load() {
		h.memory.LeftEarly()
	}
	lastTerm, _ := m.core.TermOf(rested.Index)
	u := &residency.Unloaded{
		Numbers: residency.Numbers{
			Index: rested.Index, Round: rested.Round, ConfigIndex: info.ConfigIndex, Size: a.Snapshots.SnapshotSize(),
			Due: a.NextDue(), Created: m.spec.Created, Probation: m.stay.probation,
			LeftAt: h.memory.UnloadedEarly(), Timers: residency.CountTimers(a.TimerCount()), Tail: m.tail(),
		},
		Name: m.spec.Name, Nodes: residency.NodesOf(m.core.Configuration()),
		Common: &residency.Common{
			Type: m.spec.Type, Member: m.spec.Member, Term: rested.Term, Vote: m.core.HardState().Vote, LastTerm: lastTerm,
			Leader: rested.Leader, LeaderNode: info.Leader,
			LeaderBoot: cmp.Or(m.leaderBoot, h.Health.peers.Of(info.Leader).Boot),
			Sealed:     info.Sealed, LeaseOver: rested.LeaseOver, Unlogged: m.log.unlogged, Leases: m.core.UsesLeases(),
			Promise: uint64(m.core.PromiseTicks()), TimerTrouble: a.TimerTrouble(),
			Follows: m.mayFollowAsRecord(), RemoveAfter: time.Duration(a.RemoveAfter()),
		},
	}
	if m.hasWork() {
		u.Work, u.Due = m.outlook().Work(), m.dueWithWork(effectsWait)
	}
	if !m.disk.Mark().Recorded && m.disk.ChangedLease() == nil {
		u.Origin = residency.OriginOf(&m.spec)
	}
	if m.leadsWithoutSome() {
		if o := m.outlookForLog(); o.Kind == records.Idle {
			h.Health.behind.SetNote(m.spec.Group, o.AppendTo(nil))
		}
	}
	l.watches.keep(m)
	h.members.Remove(m.spec.Group, m, u)
	l.setPace(m, liveness.OnDisk)
	m.applier.Leadership.Resign()
	h.memory.Freed()
	h.Directory.reportUnloaded(m.spec.Group, u)
}

// mayLeaveUntilDue reports whether the agenda can look after what the group has to do later.
func (m *member) mayLeaveUntilDue() bool {
	if !m.applier.HasDue() {
		return true
	}
	// A group whose time is ahead of the clocks counts it by itself, see stamp.
	a, now := &m.applier, m.host.Clock.Now().UnixNano()
	groupTime := a.Time()
	if m.role == consensus.Leader {
		groupTime = m.stamp() // what it has counted since the last entry is only in its memory
	}
	due := a.NextDue() // 0 if all timers wait, as for a build or during a rewind
	return groupTime <= now+int64(liveness.ClockTolerance) && (due == 0 || m.host.members.MayLeaveUntil(due, now))
}

// keepAppointments loads the members that have something to do soon. It runs with each heartbeat.
func (h *loader) keepAppointments() {
	if h.clock.agreed.Ahead() == 0 {
		return // this node's own clock may be wrong
	}
	full := h.wal.Full() // timers need entries of the log. So only leaders are loaded then, for stepBack
	turn := func(g ident.GroupID, u *residency.Unloaded) int {
		switch leader, t := h.directory.infoOf(g, u).Leader, h.health.tally(u); {
		case h.delaysAppointment(u):
			return -1
		case leader != 0 && leader != h.node, !t.Quorum():
			return -1
		case full && (leader == 0 || 2*(t.Up-t.Here-t.Full) <= t.All): // the others have no majority with room
			return -1
		case leader != 0:
			return 0
		case u.Index == 1 && h.appliers.AwaitsRestore(g, false): // it would only wait in memory
			return -1
		case t.Here == 0:
			return t.Up // learners come last
		default:
			return (t.Before + int(uint64(g)%uint64(t.Up))) % t.Up // each voter is the first in about as many groups
		}
	}
	room := h.memory.RoomForAgenda()
	if h.memory.RefusesLoads(1) || full && h.memory.Exceeds(1) {
		room = residency.Room{}
	}
	for _, g := range h.members.Due(h.exec.Monotonic(), h.clock.Now().UnixNano(), room, turn) {
		if done := func(error) { h.members.Kept() }; h.checkElection(g) == nil {
			h.load(g, true, 0, done)
		} else {
			done(nil)
		}
	}
}
