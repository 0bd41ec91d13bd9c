package engine

import (
	"encoding/binary"
	"iter"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/engine/duequeue"
	"github.com/raftfleet/raftfleet/internal/engine/durable"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// A member that has slept for group.Config.UnloadAfter is unloaded: its state, sessions, core and buffers leave the memory. Before that,
// a snapshot has everything that it applied, or everything but a short log. An unloadedMember stays, from which the member sleeps on when
// it is loaded again, see reload.go. So a leader still leads, and the next call needs no election.
//
// If memory is short, members are unloaded earlier, see memory.go and write_back.go. Timers, and the time at which a group ends unused, pass to the agenda.
//
// Members with something to do or to remember stay loaded: effects, watchers, hooks. So does the catalog.

// unloadedMember is what stays of a member in memory. It is a copy from the unloadedTable, with which it shares common.
type unloadedMember struct {
	unloadedNumbers
	name   string
	nodes  string // of the configuration, see nodesOf
	common *unloadedCommon
	origin *origin // nil if only the record has it, or if that has more
}

type unloadedNumbers struct {
	index       uint64 // of the last entry
	round       uint64 // see consensus.Rested
	configIndex uint64
	size        int64  // of the snapshot
	due         int64  // see nextDue
	created     int64  // as in the Spec, if there is an origin
	leftAt      uint32 // memoryPressure.left then
	timers      uint16 // see countTimers
}

// countTimers returns the number of timers that an unloadedMember reports.
func countTimers(n int64) uint16 { return uint16(min(n, math.MaxUint16)) }

// unloadedCommon is the part of an unloadedMember that many others have too. It is in memory once.
type unloadedCommon struct {
	typ        string
	member     ident.MemberID
	term       uint64
	leader     consensus.MemberID // of the term, 0 if the group has to elect one
	leaderNode ident.NodeID
	leaderBoot uint64 // of the leader's process
	sealed     uint64
	leaseOver  bool // see consensus.Rested
	unlogged   bool // see member.unlogged. The log may still be there, because its deletion is not written yet
}

func (u *unloadedMember) rested() consensus.Rested {
	c := u.common
	return consensus.Rested{Leader: c.leader, Term: c.term, Index: u.index, Round: u.round, LeaseOver: c.leaseOver}
}

func (u *unloadedMember) member() ident.MemberID { return u.common.member }

// leads reports whether the member leads on if there is a quorum.
func (c *unloadedCommon) leads() bool { return c.leader == consensus.MemberID(c.member) }

// serves reports whether the member leads a group that has not ended.
func (c *unloadedCommon) serves() bool { return c.leads() && c.sealed != rsm.EndedSeal }

// setUnloaded changes what stays of a member in memory while it is unloaded, nil if it is loaded. The caller holds h.mu.
func (h *Host) setUnloaded(g ident.GroupID, u *unloadedMember) {
	if was := h.unloaded.row(g); was != nil {
		if h.unloaded.commonOf(was).serves() {
			h.resting--
		}
		if was.due != 0 {
			h.agenda.queue.Remove(was.ticket)
		}
		h.unloaded.remove(was)
	}
	if u == nil {
		return
	}
	if row := h.unloaded.add(g, u); u.due != 0 {
		row.ticket = h.agenda.queue.Add(g, u.due-int64(agendaLead))
	}
	if u.common.serves() {
		h.resting++
	}
}

func (u *unloadedMember) onlyVoter() bool {
	voters := 0
	for _, votes := range u.allNodes() {
		if votes {
			voters++
		}
	}
	return voters == 1
}

// nodesOf encodes the nodes of a configuration, nine bytes for each: the node, and 1 if its member votes. Most groups share theirs with
// others.
func nodesOf(c *consensus.Configuration) string {
	b := make([]byte, 0, 64)
	for _, m := range c.All() {
		b = appendUint64(b, m.Node)
		if c.IsVoter(m.ID) {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
	}
	return string(b)
}

// allNodes returns the nodes of the configuration, and whether the member there votes.
func (u *unloadedMember) allNodes() iter.Seq2[ident.NodeID, bool] {
	return func(yield func(ident.NodeID, bool) bool) {
		for b := u.nodes; b != "" && yield(ident.NodeID(binary.LittleEndian.Uint64([]byte(b[:8]))), b[8] == 1); b = b[9:] {
		}
	}
}

// MayElect returns false if most of the voters' nodes of a group are gone, as far as this node knows.
func (h *Host) MayElect(g ident.GroupID) bool {
	m, u := h.find(g)
	if u != nil {
		return h.tally(u).Quorum()
	}
	return m == nil || m.info.Load().config == nil || !h.peers.LacksQuorum(m.info.Load().config)
}

// tally counts the voters of an unloaded member's group.
func (h *Host) tally(u *unloadedMember) liveness.Tally {
	voters := make([]consensus.Member, 0, 9)
	for node, votes := range u.allNodes() {
		if votes {
			voters = append(voters, consensus.Member{Node: uint64(node)})
		}
	}
	return h.peers.Tally(voters)
}

const (
	// unloadRetry is how soon the event loop looks again at a member that waits for its snapshot.
	unloadRetry = time.Second
	// unloadsPerTick is how many members one event loop unloads at a time.
	unloadsPerTick = 512
	// maxSaving is how many members of a node with large states may wait for the snapshot before they are unloaded. Each of them may have a file open.
	// Of those with small states, savingShares times as many may. Event loops that look at the same time may each add one more.
	maxSaving    = 64
	savingShares = 32
)

// unloadAfter returns how long the member sleeps before it is unloaded, 0 for always.
func (m *member) unloadAfter() time.Duration {
	if m.spec.Group.IsCatalog() || m.applier.HasHooks() {
		return 0
	}
	c := m.applier.Config()
	if c.SleepAfter < 0 { // always awake, also after a restart
		return 0
	}
	return max(0, c.UnloadAfter)
}

// idle reports whether the member has nothing to do soon, and nothing to remember but its state.
func (m *member) idle() bool { return m.idleUntilDue() && m.mayLeaveUntilDue() }

// idleUntilDue is like idle for a member that may have something to do at a later time, see nextDue.
func (m *member) idleUntilDue() bool {
	return m.fenced == 0 && m.transfer == nil && !m.campaigns && len(m.electing) == 0 &&
		len(m.waiting)+len(m.newReads)+len(m.reads) == 0 && m.inflight.Len() == 0 &&
		!m.busyWithEffects() && !m.isWatched() && len(m.applier.RunningHooks()) == 0
}

// unloadIn sets when a sleeping member is unloaded. 0 means never.
func (m *member) unloadIn(d time.Duration) {
	if m.unloadAt = duequeue.Never; d > 0 {
		m.unloadAt = m.loop.now() + int64(d)
	}
}

// putOff lets a sleeping member wait before the next attempt to unload it.
func (l *eventLoop) putOff(m *member, as liveness.Pace, d time.Duration) {
	if m.pace() != liveness.Leaderless {
		l.setPace(m, as)
	}
	m.unloadIn(d)
	l.hasten(m)
}

// mayUnload takes a turn to unload a member, if there is one.
func (l *eventLoop) mayUnload() bool {
	return l.host.saving.Load() < maxSaving*savingShares && l.unloads.Take()
}

// hasShortLog reports whether a sleeping member can be unloaded without another snapshot: the state is large, and the log behind its
// snapshot is shorter. To apply that log again takes about as long as to load the state.
func (m *member) hasShortLog() bool {
	a := &m.applier
	size := a.SnapshotSize()
	saved, _ := m.core.SnapshotIndex()
	return size >= a.Config().SnapshotLeast && a.LogBytes() <= size && a.Sealed() == 0 && m.core.ConfigIndex() <= saved
}

// replaysQuickly reports whether the snapshot and the log of a sleeping member can take the place of its memory if there is no room for
// another snapshot.
func (m *member) replaysQuickly() bool {
	a := &m.applier
	size := a.SnapshotSize()
	saved, _ := m.core.SnapshotIndex()
	short := a.LogBytes() <= max(size, a.Config().SnapshotLeast) && a.Sealed() == 0 && m.core.ConfigIndex() <= saved
	return size > 0 && (saved == m.core.LastIndex() || short)
}

// saveIdle records that a sleeping member has nothing to do, if its newest snapshot does not say so, so that a restart leaves it on disk.
func (m *member) saveIdle(mark durable.IdleMark) {
	h, a := m.host, &m.applier
	release := a.HoldSnapshots() // that also keeps the member from being unloaded meanwhile
	if release == nil {
		return
	}
	h.saving.Add(1)
	save := func() {
		release(m.disk.SaveIdle(mark, m.fence))
		h.saving.Add(-1)
		m.loop.call(m.leaveSoon)
	}
	h.snapshotWorkers.Push(func() bool {
		if h.manual {
			save()
		} else {
			h.snapshotWorkers.Go(save) // so that many share a transaction
		}
		return false
	})
}

// saveLast makes a sleeping member take the snapshot that it needs before it is unloaded.
func (m *member) saveLast() {
	h, a := m.host, &m.applier
	shares := int64(savingShares)
	if m.applier.StateBytes()+a.SnapshotSize() > 0 { // else nothing is known of the state
		shares = min(shares, 1+(max(m.applier.StateBytes(), a.SnapshotSize())+a.LogBytes())/(durable.LongSnapshot/8))
	}
	h.saving.Add(shares)
	var once sync.Once
	m.applier.WantSnapshot(func(error) { once.Do(func() { h.saving.Add(-shares) }) })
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

// unload unloads a sleeping member. It returns false if that must wait: for long if the member was used or has something to do.
func (l *eventLoop) unload(m *member) bool {
	h, a, after := l.host, &m.applier, m.unloadAfter()
	if after == 0 || m.used.Swap(false) || !m.idle() {
		l.putOff(m, liveness.Asleep, after)
		return false
	}
	// A member that has applied nothing needs a snapshot too. The disk must also say that the member has nothing to do, so that the next start
	// leaves it there, unless the start must load it.
	saved, _ := m.core.SnapshotIndex()
	stored := a.SnapshotSize() > 0 && (saved == m.core.LastIndex() || m.hasShortLog())
	mark := m.markAt(m.core.LastIndex())
	startLoads := mark.Index == 0 || m.recallsBehind()
	full := h.wal.Full()
	if (full || h.StoreFull()) && m.replaysQuickly() {
		stored, startLoads = true, true // nothing is written, so that queries cannot fill the memory
	} else if full {
		l.putOff(m, liveness.Asleep, after) // see shrinkLog
		return false
	}
	if !stored || !startLoads && m.disk.Mark().IdleMark != mark {
		switch {
		case !a.MaySnapshot(l.now()):
		case !m.core.Asleep(): // a message of this iteration has woken it, and its last entries may never be committed
		case stored:
			m.saveIdle(mark)
		default:
			m.saveLast()
		}
		l.putOff(m, liveness.Leaving, min(after, unloadRetry))
		return false
	}
	rested, ok := m.core.Rest()
	if !ok || !m.applier.StopIdle(false) {
		l.putOff(m, liveness.Leaving, min(after, unloadRetry/4))
		return false
	}
	if !full && !m.unlogged && saved == rested.Index && m.disk.SavedVote() == durable.VoteOf(m.core.HardState()) {
		l.openBatch()
		l.batch.Delete(m.walKey())
		m.unlogged = true
	}
	l.leave(m, rested, nil)
	return true
}

// leave replaces a member that has stopped by what stays of it. deferred may be nil.
func (l *eventLoop) leave(m *member, rested consensus.Rested, deferred *deferredSnapshot) {
	h, a, info := l.host, &m.applier, m.info.Load()
	if m.early.Load() {
		h.leftEarly()
	}
	u := &unloadedMember{
		unloadedNumbers: unloadedNumbers{
			index: rested.Index, round: rested.Round, configIndex: info.ConfigIndex, size: a.SnapshotSize(), due: m.nextDue(), created: m.spec.Created,
			leftAt: h.pressure.left.Load(), timers: countTimers(a.TimerCount()),
		},
		name: m.spec.Name, nodes: nodesOf(m.core.Configuration()),
		common: &unloadedCommon{
			typ: m.spec.Type, member: m.spec.Member, term: rested.Term, leader: rested.Leader, leaderNode: info.Leader, leaderBoot: h.peers.Of(info.Leader).Boot,
			sealed: info.Sealed, leaseOver: rested.LeaseOver, unlogged: m.unlogged,
		},
	}
	if !m.disk.Mark().Recorded {
		u.origin = originOf(&m.spec)
	}
	h.mu.Lock()
	delete(h.members, m.spec.Group)
	h.roster.list(m, false)
	h.members = withoutSlack(h.members, &h.left)
	if h.setUnloaded(m.spec.Group, u); deferred != nil {
		h.writeBack.add(deferred)
	}
	h.mu.Unlock()
	l.setPace(m, liveness.OnDisk)
	m.applier.Resign()
	h.unloadedBytes.Add(memberOverhead + u.size)
	if h.onChange != nil {
		h.onChange(h.infoOf(m.spec.Group, u))
	}
}

// withoutSlack is called when a member has left a map. A map never gets smaller, so if few of the members are left, it returns another one
// that is as large as necessary. left counts those that have left the map.
func withoutSlack(members map[ident.GroupID]*member, left *int) map[ident.GroupID]*member {
	if *left++; *left < 1000 || *left < 4*len(members) {
		return members
	}
	*left = 0
	smaller := make(map[ident.GroupID]*member, len(members))
	maps.Copy(smaller, members)
	return smaller
}
