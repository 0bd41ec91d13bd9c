package engine

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A call to an unloaded object loads only its leader. The followers append its entry as they are, see residency.Table.Follow. They take only entries that
// leave their idle marks true, see rsm.Passive. So the agenda still knows when to look at them, and a start leaves them on disk. If memory is short,
// the leader then leaves with the same tail, and no member writes a snapshot.

const (
	// commitPatience is how long an unloaded follower waits for the news of a commit. Then it is loaded, and asks. If the
	// leader's node has died, that is known by then.
	commitPatience = liveness.NodeTimeout + 2*liveness.HeartbeatInterval
	// sweepTime is about how long a tail stays if its group is not called again.
	sweepTime = time.Hour
	// foldsAtOnce is how many members are loaded with a heartbeat, only to fold their tails into snapshots.
	foldsAtOnce = 256
)

// An openEntry is one that an unloaded follower has acknowledged.
type openEntry struct {
	group ident.GroupID
	index uint64
	until int64 // monotonic; see commitPatience
}

// followsUnloaded reports whether a member that leaves the memory may follow its leader without a load. marked says that the disk has, or is about to
// get, its idle mark. A large state is loaded with its leader's, so that it is ready to take over.
func (m *member) followsUnloaded(rested consensus.Rested, marked bool) bool {
	lastTerm, _ := m.core.TermOf(rested.Index)
	return marked && rested.Leader != 0 && m.role == consensus.Follower && lastTerm == rested.Term && len(rested.Behind) == 0 && m.mayHaveTail() &&
		m.applier.Config().ElectionTimeout >= liveness.NodeTimeout && m.core.Configuration().IsVoter(m.core.ID())
}

// mayHaveTail reports whether the member is a small object in which nothing goes on.
func (m *member) mayHaveTail() bool {
	a := &m.applier
	kind, ledger := a.Kind(), a.Ledger()
	return kind != nil && kind.Object && feature.Tails.In(a.Rules()) && a.Sealed() == 0 && !ledger.Dormant && !ledger.Errands &&
		a.Snapshots.SnapshotSize() <= durable.LongSnapshot
}

// keepsTail reports whether a leader that makes room after a call may do without a snapshot, as its followers do. The idle mark on its disk must still be
// true, which it is unless the group has become due earlier. mark is the one that a snapshot would have.
func (m *member) keepsTail(mark durable.IdleMark) bool {
	h, a, stored := m.host, &m.applier, m.disk.Mark().IdleMark
	if !m.stay.called || !m.stay.early.Load() || m.role != consensus.Leader || !m.mayHaveTail() || h.members.Tails() >= h.loader.mostTails.Load() {
		return false
	}
	saved, _ := m.core.SnapshotIndex()
	tail, _ := residency.TailOf(stored.Index, mark.Index)
	removeAfter := time.Duration(a.RemoveAfter())
	due, storedDue := applier.DueAfterStart(mark.Due, removeAfter), applier.DueAfterStart(stored.Due, removeAfter)
	if storedDue != 0 && !h.members.MayLeaveUntil(storedDue, h.Clock.RoughNow()) {
		return false // a start would load it for a timer that has fired
	}
	return tail > 0 && stored.Index == saved && a.Snapshots.LogBytes() <= residency.MaxTailBytes && m.applier.ReplaysQuickly(m.core) &&
		!m.disk.Damaged() && !a.Reconfigured() && (due == 0 || storedDue != 0 && storedDue <= due)
}

// logIdle tells the next start that the tail of a member gives it nothing to do. After a query, the log says so already.
func (l *eventLoop) logIdle(m *member) {
	state := durable.LogState(m.core.HardState())
	state.Idle = true
	if logged, _ := l.host.wal.Load(m.disk.LogKey()); logged.State != state {
		l.openBatch().Append(m.disk.LogKey(), &state, nil)
	}
}

// stepUnloaded handles a message for a member that was unloaded when it came. The body still has its header.
func (l *eventLoop) stepUnloaded(in *inMessage) {
	h, g := l.host, ident.GroupID(binary.LittleEndian.Uint64(in.body))
	if in.body = in.body[messageHeader:]; l.follow(g, in.from, in.body) {
		in.memory.Release()
		return
	}
	m, u := h.find(g)
	if in.member = m; m != nil {
		l.step(in)
		return
	}
	if u != nil && needs(u, in.body) {
		h.loader.deliver(in.from, g, bytes.Clone(in.body))
	}
	in.memory.Release()
}

// follow lets an unloaded member take a message, and returns false if it cannot.
func (l *eventLoop) follow(g ident.GroupID, from ident.NodeID, body []byte) bool {
	h, msg := l.host, &l.message
	clear(msg.Entries)
	if msg.Decode(body) != nil || msg.Snapshot != nil {
		return false
	}
	passive, ok := readPassive(msg)
	if !ok || l.blocked || h.wal.Full() || h.failed.Load() {
		return false
	}
	ahead := len(msg.Entries) > 0 && passive.Time > h.Clock.RoughNow()+int64(liveness.ClockTolerance) // the agenda would be late
	room := h.members.Tails() < h.loader.mostTails.Load()
	var redeliver func(error)
	if len(msg.Entries) > 0 {
		kept := bytes.Clone(body)
		redeliver = func(error) { h.loader.deliverLoaded(from, g, kept) }
	}
	f, taken := h.members.Follow(g, msg, func(u residency.Unloaded) bool {
		// While a node is down, the members must remember that it lacks entries.
		t := h.Health.tally(&u)
		return from == u.Common.LeaderNode && h.Health.peers.Runs(from, u.Common.LeaderBoot) && t.Up == t.All &&
			(len(msg.Entries) == 0 || room || u.Tail > 0) && !(ahead && u.Due != 0) &&
			(passive.FirstTimer == math.MaxInt64 || u.Timers > 0 && u.Due != 0 && u.Due <= passive.FirstTimer)
	}, redeliver)
	if !taken {
		return false
	}
	if f.Append == nil {
		l.carryOut(g, from, msg.To, &f)
		return true
	}
	key := durable.LogKey(store.Key{Group: g, Member: ident.MemberID(msg.To)})
	if f.Reset {
		l.openBatch().Reset(key, msg.Index, msg.LogTerm, *f.State)
	}
	l.appender.Append(l.openBatch(), key, f.State, msg.Entries)
	l.writes.appends = append(l.writes.appends, tailWrite{f.Append, from, msg.To})
	return true
}

// readPassive sums up the entries of a message, unless a follower must be loaded for one of them.
func readPassive(msg *consensus.Message) (all rsm.Passive, ok bool) {
	all.FirstTimer = math.MaxInt64
	for i := range msg.Entries {
		e := &msg.Entries[i]
		p, passive := rsm.ReadPassive(e.Data)
		if !passive || e.Kind != consensus.EntryCommand || e.Term != msg.Term {
			return all, false
		}
		all = rsm.Passive{Time: max(all.Time, p.Time), FirstTimer: min(all.FirstTimer, p.FirstTimer)}
	}
	return all, true
}

// A tailWrite is the write of an unloaded follower in a batch of the log.
type tailWrite struct {
	*residency.Append
	leader ident.NodeID
	member consensus.MemberID
}

// appended acknowledges a write that is durable.
func (l *eventLoop) appended(w tailWrite, durable bool) {
	h := l.host
	if f, last := h.members.Appended(w.Append, durable, h.memory.UnloadedEarly()); last != 0 {
		l.carryOut(w.Group, w.leader, w.member, &f)
		l.open = append(l.open, openEntry{w.Group, last, l.now() + int64(commitPatience)})
	}
}

// carryOut sends the reply of an unloaded follower, and writes its commit index. Nothing waits for that.
func (l *eventLoop) carryOut(g ident.GroupID, leader ident.NodeID, member consensus.MemberID, f *residency.Followed) {
	if f.State != nil {
		l.openBatch().Append(durable.LogKey(store.Key{Group: g, Member: ident.MemberID(member)}), f.State, nil)
	}
	if f.Reply.Kind != 0 {
		l.sender.group, l.sender.message = g, new(f.Reply)
		_ = l.host.config.Transport.Send(leader, l.sender.encode) // the leader asks again
	}
}

// askForCommits loads the followers that have waited too long for the news of a commit. It runs at each tick.
func (l *eventLoop) askForCommits() {
	for len(l.open) > 0 && l.open[0].until <= l.now() {
		e, v := l.open[0], l.host.members.View()
		waits := v.AwaitsCommit(e.group, e.index)
		v.Close()
		if l.open = l.open[1:]; waits {
			l.host.loader.load(e.group, false, 0, func(error) {}) // after an error the next message loads it
		}
	}
}

// foldTails loads some members with tails, so that they take snapshots. It hurries if the tails need too much memory or disk. It runs with each heartbeat.
func (h *loader) foldTails() {
	most := h.memory.MostTails(h.wal.Volume())
	if h.wal.Tight() {
		most = 0
	}
	h.mostTails.Store(most)
	tails, share := h.members.Tails(), float64(liveness.HeartbeatInterval)/float64(sweepTime)
	if tails == 0 || h.wal.Full() || h.health.StoreFull() || h.memory.RefusesLoads(1) {
		return
	}
	if tails > most+most/8 {
		share = 1
	}
	for _, g := range h.members.Sweep(share, foldsAtOnce-h.countLoading()) {
		h.fold(g)
	}
}

// fold loads a member only so that it applies its log and takes a snapshot. That causes no election.
func (h *loader) fold(g ident.GroupID) {
	h.await(g, residency.Waiter{Folds: true, Then: func(error) {
		if m := h.member(g); m != nil {
			m.whileRunning(m.leaveAtOnce)
		}
	}})
}

// onlyFolds reports whether a member was loaded for nothing but a snapshot.
func onlyFolds(waiters []residency.Waiter) bool {
	return len(waiters) > 0 && !slices.ContainsFunc(waiters, func(w residency.Waiter) bool { return !w.Folds })
}

// leaveAtOnce unloads a member that sleeps, without waiting for UnloadAfter.
func (m *member) leaveAtOnce() {
	if m.pace() == liveness.Asleep {
		m.loop.putOff(m, liveness.Asleep, 1)
	}
}
