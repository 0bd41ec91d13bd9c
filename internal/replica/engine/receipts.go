package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/cleanup"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A leader adds the receipts of callers to its next entry. If none comes, it proposes a cleanup entry. It proposes
// another one if large answers are still there when all sessions have expired, as when their callers have died.

const (
	// receiptWait is how long receipts wait for an entry that they can share.
	receiptWait = 10 * time.Second
	// cleanupBytes is the size of the answers from which on a cleanup entry is worth its cost.
	cleanupBytes = 512
	// cleanupRetry is when a cleanup is tried again if there was no leader, memory or disk space for it.
	cleanupRetry = time.Minute
	// cleanupsPerTick is how many groups one event loop looks at in a tick. It loads at most one of them.
	cleanupsPerTick = 64
	// receiptsPerEntry limits an entry's receipts to 16 KiB.
	receiptsPerEntry = 1024
)

// Received tells this node's member of a group that the callers of some commands have their answers, and will not
// repeat them. It loads no member. done is called from any goroutine once the receipts are held or passed on.
func (h *Calls) Received(g ident.GroupID, ids []group.CommandID, done func()) {
	l := h.loopOf(g)
	posted := l.call(func() {
		l.addReceipts(g, ids)
		done()
	})
	if !posted {
		done()
	}
}

func (l *eventLoop) addReceipts(g ident.GroupID, ids []group.CommandID) {
	info, here := l.host.Directory.Info(g)
	if !here || g.IsCatalog() {
		return
	}
	wait := receiptWait
	if m := l.host.member(g); m != nil && m.running() && m.applier.UnloadAfter() > 0 {
		wait = min(wait, m.applier.UnloadAfter()/2) // so that the last snapshots lack the answers
	}
	l.cleanups.Add(g, ids, l.now()+int64(wait))
	l.passReceipts(g, info.Leader)
}

// passReceipts sends a group's receipts on, if another node leads it.
func (l *eventLoop) passReceipts(g ident.GroupID, leader ident.NodeID) {
	r := l.cleanups.Find(g)
	if len(r.Receipts()) == 0 || leader == 0 || leader == l.host.node {
		return
	}
	if pass := l.host.config.PassReceipts; pass != nil {
		pass(leader, g, r.Receipts())
	}
	l.cleanups.Pop(r, len(r.Receipts()))
}

// proposeWithReceipts appends an entry to the log, with the receipts that wait if there is room for them.
func (m *member) proposeWithReceipts(entry []byte) (index, term uint64, err error) {
	r := m.loop.cleanups.Find(m.spec.Group)
	n := min(len(r.Receipts()), receiptsPerEntry)
	if n == 0 || len(entry) > logentry.BatchBytes || m.host.wal.Full() || !feature.Receipts.In(m.applier.Rules()) {
		return m.core.Propose(entry)
	}
	index, term, err = m.core.Propose(logentry.AppendReceipts(entry, r.Receipts()[:n]))
	if err == nil {
		m.loop.cleanups.Pop(r, n)
	}
	return index, term, err
}

// wantsCleanup reports whether the member's sessions keep enough for a cleanup entry.
func (m *member) wantsCleanup() bool {
	isOpen := m.applier.Sealed() == 0 && !m.applier.AwaitsRestore()
	return m.applier.DroppableBytes() >= cleanupBytes && isOpen && !m.spec.Group.IsCatalog()
}

// sessionsLeft returns how long it takes until all sessions have expired, if the group is not used.
func (m *member) sessionsLeft() int64 {
	idle := max(0, m.host.Clock.Now().UnixNano()-m.applier.Time())
	return int64(min(m.applier.Config().SessionTTL, longestTimeout)+time.Second) - idle
}

// expectExpiry has the event loop look at the group again when its sessions have expired, even if the member is
// unloaded by then. Followers do that too, since the leader's node may be the caller that dies.
func (m *member) expectExpiry() {
	l := m.loop
	if m.wantsCleanup() {
		l.cleanups.Expect(m.spec.Group, l.now()+max(m.sessionsLeft(), int64(time.Second)))
	} else if r := l.cleanups.Find(m.spec.Group); r != nil && len(r.Receipts()) > 0 {
		r.Expires = 0
	} else if r != nil {
		l.cleanups.Remove(r)
	}
}

// cleanUpDue looks at the groups whose receipts have waited long enough, or whose sessions have expired. It runs at
// each tick.
func (l *eventLoop) cleanUpDue() {
	for range cleanupsPerTick {
		r, due := l.cleanups.First(l.now())
		if !due {
			return
		}
		var wait int64
		loads := false
		switch m, u := l.host.find(r.Group); {
		case m != nil && m.running():
			wait = m.cleanUp(r)
		case u != nil:
			wait, loads = l.cleanUpUnloaded(r, u)
		}
		if wait > 0 {
			l.cleanups.Postpone(r, l.now()+wait)
		} else {
			l.cleanups.Remove(r)
		}
		if loads {
			return
		}
	}
}

// cleanUp proposes a cleanup entry if it is time. It returns when to look again, or 0 if nothing is left to do.
func (m *member) cleanUp(r *cleanup.Record) (wait int64) {
	l, leads, hasReceipts := m.loop, m.role == consensus.Leader, len(r.Receipts()) > 0
	left := m.sessionsLeft()
	switch {
	case !m.wantsCleanup() && hasReceipts:
		return max(left, 0) // they can share a later entry
	case !m.wantsCleanup():
		return 0
	case left > 0 && (!leads || !hasReceipts):
		return left
	case !leads && m.core.Leader() != 0:
		return 0
	case !l.hasRoomToCleanUp(r.Group):
		return int64(cleanupRetry)
	case !leads:
		m.election.elects(m)
		return int64(cleanupRetry)
	case m.hasNoWork():
		_ = m.proposeEntry(logentry.AppendCleanup(nil, m.stamp()), nil, 0, nil, nil) // the next look tries again
		l.touch(m)
		if left <= 0 {
			return int64(cleanupRetry)
		}
	}
	return int64(time.Second)
}

// hasNoWork reports whether a cleanup entry would neither delay a call nor come between the steps of a transaction.
func (m *member) hasNoWork() bool {
	unlocked := m.applier.Ledger().Holder == protocol.ID{}
	return unlocked && m.fenced == 0 && m.queue.isEmpty() && m.appliedAt == m.core.LastIndex()
}

// cleanUpUnloaded is cleanUp for an unloaded member. Its receipts wait for the next call. It is loaded only when the
// sessions have expired, and no other node leads the group.
func (l *eventLoop) cleanUpUnloaded(r *cleanup.Record, u *residency.Unloaded) (wait int64, loads bool) {
	h := l.host
	leader := h.Directory.infoOf(r.Group, u).Leader
	l.passReceipts(r.Group, leader)
	switch {
	case r.Expires == 0 || r.Expires > l.now():
		return max(r.Expires-l.now(), 0), false
	case leader != 0 && leader != h.node:
		return 0, false
	case !l.hasRoomToCleanUp(r.Group) || h.memory.Churns() || h.memory.Exceeds(1):
		return int64(cleanupRetry), false
	}
	g := r.Group
	h.loader.load(g, true, 0, func(error) { l.call(func() { l.cleanUpLoaded(g) }) })
	return int64(cleanupRetry), true
}

// cleanUpLoaded goes on after a load, since the member may be unloaded again before the next tick.
func (l *eventLoop) cleanUpLoaded(g ident.GroupID) {
	if m, r := l.host.member(g), l.cleanups.Find(g); m != nil && m.running() && r != nil {
		l.cleanups.Postpone(r, l.now()+m.cleanUp(r))
	}
}

// hasRoomToCleanUp reports whether a cleanup entry can be committed without using the reserve of a full disk.
func (l *eventLoop) hasRoomToCleanUp(g ident.GroupID) bool {
	h := l.host
	return !l.blocked && !h.wal.Full() && !h.Health.reserve.AnyDiskFull() && h.Directory.MayElect(g)
}
