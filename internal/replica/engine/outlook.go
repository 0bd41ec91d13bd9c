package engine

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// A record cannot see what its entries mean. So a loaded member sums up its state in a records.Outlook: a leader for
// its followers, and each member for the record that it leaves behind and for the next start.

// hasOutlooks reports whether the group is an object whose members know outlooks.
func (m *member) hasOutlooks() bool {
	return m.applier.IsObject() && feature.Outlooks.In(m.applier.Rules())
}

// outlook describes the state at the end of the log. It is Unknown until that is applied.
func (m *member) outlook() records.Outlook {
	a, last := &m.applier, m.core.LastIndex()
	if m.appliedAt != last || !m.hasOutlooks() {
		return records.Outlook{}
	}
	mark := a.MarkAt(last)
	switch {
	case !m.fitsRecord() || mark.Index == 0 && !m.timersWait():
		return records.Outlook{Kind: records.Unusual}
	case a.Ledger().Errands && a.Ledger().Transacts:
		return records.Outlook{Kind: records.Transacting}
	case m.hasWork():
		return records.Outlook{Kind: records.Busy}
	}
	return records.Outlook{Kind: records.Idle, At: a.NextDue(), Mark: mark.Due}
}

// hasWork reports whether the group needs a leader even before its next timer.
func (m *member) hasWork() bool { return m.applier.Leadership.HasEffects() || m.timersWait() }

// fitsRecord reports whether the member is a small object of which operators need to see no more than a record shows. A
// large state is loaded with its leader's, so that it is ready to take over.
func (m *member) fitsRecord() bool {
	a := &m.applier
	inUse := a.Sealed() == 0 && !a.Ledger().Dormant && !a.AwaitsRestore() && a.TimerTrouble() == nil
	maySleep := a.UnloadAfter() > 0 && liveness.MayUnload(a.Config())
	// The next snapshot has the arguments of new effects. A member that began to leave with them would have to return.
	newEffects := min(a.Leadership.Effects().Bytes(), a.Snapshots.LogBytes())
	return a.IsObject() && inUse && maySleep && max(a.Snapshots.SnapshotSize(), newEffects) <= durable.LongSnapshot
}

// mayFollowAsRecord reports whether the member's record may use the rules of consensus.Record. That of a leader does
// not follow, but it is folded like the others.
func (m *member) mayFollowAsRecord() bool {
	_, follows := m.core.Record()
	return m.fitsRecord() && (follows || m.role == consensus.Leader && !m.core.Configuration().Joint())
}

// mayStayOnDisk reports whether a start could leave the member on disk, as far as its effects and the other members go.
// Any goroutine may call it.
func (m *member) mayStayOnDisk() bool {
	return !m.recallsBehind() && !m.applier.Leadership.HasEffects()
}

// addOutlook adds the outlook to a leader's message if that says that the whole log is committed.
func (l *eventLoop) addOutlook(m *member, msg *consensus.Message) {
	if m.role != consensus.Leader || msg.Commit != m.core.LastIndex() || !m.hasOutlooks() {
		return
	}
	if o := m.outlook(); o.Kind == records.Unknown {
		m.log.owesOutlook = true
	} else {
		l.note = o.AppendTo(l.note[:0])
		msg.Note = l.note
	}
}

// tellCommit makes a leader tell its followers of the last commit now, unless another entry will probably do that.
func (m *member) tellCommit() {
	last := m.core.LastIndex()
	switch {
	case m.role != consensus.Leader:
	case m.appliedAt < last && m.hasOutlooks(): // the same message can have the outlook in a moment
	case m.log.owesOutlook:
		m.log.owesOutlook = false
		m.core.RepeatCommit()
	case m.inflight.Rare() && m.queue.LockedAt() != last: // the release of a lock follows soon
		m.core.TellCommit()
	}
}

// logMark returns the mark with which the next start can leave a sleeping member on disk. It is not set if the start
// must look at the log or the state.
func (m *member) logMark() wal.Mark {
	if !m.running() || !m.core.Asleep() || !m.mayStayOnDisk() {
		return wal.Mark{}
	}
	return m.outlookForLog().LogMark()
}

// outlookForLog returns the outlook if the group is idle and a mark can describe the end of its log.
func (m *member) outlookForLog() records.Outlook {
	o := m.outlook()
	lastTerm, _ := m.core.TermOf(m.core.LastIndex())
	if o.Kind != records.Idle || lastTerm != m.core.Term() || !m.hasPlainTail() {
		return records.Outlook{}
	}
	return o
}

// hasPlainTail reports whether the member's snapshot has its settings and its configuration, and a short log follows
// it.
func (m *member) hasPlainTail() bool {
	return m.applier.ReplaysQuickly(m.core) && !m.applier.Reconfigured() && !m.disk.Damaged()
}
