package engine

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// submitBytes is the size at which a batch goes to the log before the iteration has ended.
const submitBytes = 256 << 10

// memberLog is how a member's part of the log differs from what its core has.
type memberLog struct {
	compactAt   *consensus.SnapshotMeta // a durable snapshot whose log is kept a while for slow followers
	unreadable  int64                   // monotonic time since which the log cannot be read, 0 if it can
	journaled   uint64                  // the period of the journal in which it was last recorded
	unlogged    bool                    // the snapshot has everything, and there is no log. The next write begins one
	commitMoved bool                    // the newest commit index is not written yet
	marked      bool                    // the log ends with a mark, see member.logMark
	owesOutlook bool                    // a follower was told of the last commit without the outlook
}

// pendingWrites are the tickets that one batch of the log makes durable.
type pendingWrites struct {
	loop    *eventLoop
	tickets []reached
	records []records.Write
	lazy    int         // tickets that need no sync of their own
	done    func(error) // complete, bound once
}

func (w *pendingWrites) release() {
	w.tickets, w.records, w.lazy = emptied(w.tickets), emptied(w.records), 0
	w.loop.freeWrites.Put(w)
}

// awaited reports whether anybody waits until the batch is durable.
func (w *pendingWrites) awaited() bool { return len(w.tickets)+len(w.records) > 0 }

// complete is called by the log when the batch is durable or has failed.
func (w *pendingWrites) complete(err error) {
	l := w.loop
	if err != nil {
		l.host.logFailed(w, err)
		return
	}
	if !w.awaited() {
		w.release()
		return
	}
	_ = l.post(0, func(in *inbox) { in.persisted = append(in.persisted, w) })
}

// openBatch returns the batch to add to.
func (l *eventLoop) openBatch() *wal.Batch {
	if l.batch != nil {
		return l.batch
	}
	l.batch = l.host.wal.NewBatch()
	w, ok := l.freeWrites.Get().(*pendingWrites)
	if !ok {
		w = &pendingWrites{loop: l}
		w.done = w.complete
	}
	l.writes = w
	return l.batch
}

// beginLog gives a member a log that begins after its snapshot.
func (l *eventLoop) beginLog(m *member) {
	m.disk.BeginLog(l.openBatch(), m.core)
	m.log.unlogged, m.log.marked = false, false
}

// write adds one write of a member to the batch.
func (l *eventLoop) write(m *member, w *consensus.Write) {
	if m.log.unlogged {
		l.beginLog(m)
	}
	m.log.commitMoved, m.log.marked, m.stay.examined = false, false, false
	l.appender.Write(l.openBatch(), &m.disk, w)
	l.writes.tickets = append(l.writes.tickets, reached{m, w.Ticket})
	if m.spec.Group.IsCatalog() && l.host.Health.mesh.FewLinks() &&
		durable.StandbyMayWait(m.core.Configuration(), consensus.MemberID(m.spec.Member), w) {
		l.writes.lazy++
	}
}

// writeCommit writes a commit index that has moved since the last write, and the mark of a member that sleeps. Nothing
// waits for it.
func (l *eventLoop) writeCommit(m *member) {
	if m.log.unlogged || m.failed != nil { // the core of a failed member may have entries that were not written
		return
	}
	if m.log.marked && !m.log.commitMoved {
		return
	}
	mark := m.logMark()
	if !m.log.commitMoved && (!mark.Set || l.host.wal.Full()) {
		return
	}
	m.log.commitMoved, m.log.marked = false, mark.Set
	state := durable.LogState(m.core.HardState())
	state.Mark = mark
	l.openBatch().Append(m.disk.LogKey(), &state, nil)
}

// submit passes the batch to the log. If the log is full or overloaded, the batch is kept and offered again in the next
// iteration, which follows a tick or a completed write.
func (l *eventLoop) submit() {
	batch, writes := l.batch, l.writes
	sync := len(writes.tickets)+len(writes.records) > writes.lazy
	err := l.host.submit(batch, sync, writes.done)
	if errors.Is(err, wal.ErrOverloaded) || errors.Is(err, wal.ErrFull) {
		if now := l.host.exec.Monotonic(); !l.blocked && now >= l.nextWarning {
			l.nextWarning = now + int64(10*time.Second)
			l.host.log.Warn("the log takes no more for now", "error", err)
		}
		l.blocked = true
		return
	}
	l.batch, l.writes, l.blocked = nil, nil, false
	if err != nil {
		l.host.logFailed(writes, err)
	}
}

// submit is the only way by which a host writes to the log.
func (h *shared) submit(b *wal.Batch, sync bool, done func(error)) error {
	if h.config.BeforeSubmit != nil {
		if err := h.config.BeforeSubmit(); err != nil {
			return err
		}
	}
	return h.wal.Submit(b, sync, done)
}

// deleteLogs submits a batch that deletes logs, outside of the event loops.
func (h *shared) deleteLogs(logs []wal.Member, sync bool) error {
	b := h.wal.NewBatch()
	for _, k := range logs {
		b.Delete(k)
	}
	err := h.submit(b, sync, func(err error) {
		if errors.Is(err, wal.ErrFailed) { // no other write may follow that would notice it
			h.diskFailed(err)
		}
	})
	if err != nil {
		b.Discard()
	}
	return err
}

// logFailed stops the members whose batch the log refused as invalid. Any other error ends the node: after a failed write
// the log must not be written again.
func (h *shared) logFailed(w *pendingWrites, err error) {
	switch {
	case errors.Is(err, wal.ErrClosed):
	case errors.Is(err, wal.ErrInvalid):
		w.loop.call(func() {
			for _, t := range w.tickets {
				t.member.fail(err)
			}
			for i := range w.records {
				w.loop.records.Synced(&w.records[i], false)
			}
		})
	default:
		h.diskFailed(err)
	}
}

// unreadableTimeout is how long reads of a member's log may fail before the member is stopped. They are repeated each tick.
const unreadableTimeout = 10 * time.Second

// checkStorage stops a member whose log cannot be read.
func (ml *memberLog) checkStorage(m *member, err error) {
	if err == nil {
		ml.unreadable = 0
		return
	}
	switch now := m.host.exec.Monotonic(); {
	case errors.Is(err, wal.ErrCorrupt):
		m.fail(err)
	case ml.unreadable == 0:
		ml.unreadable = now
		m.host.log.Warn("a member's log cannot be read; trying again", "group", m.spec.Name, "error", err)
	case now-ml.unreadable > int64(unreadableTimeout):
		m.fail(err)
	}
}

// snapshotSaved compacts the log up to a durable snapshot. It runs on the event loop.
func (ml *memberLog) snapshotSaved(m *member, meta consensus.SnapshotMeta) {
	if ml.compactAt != nil && !ml.keepsLog(m) {
		ml.compact(m) // slow followers had enough time: since then another snapshot was taken
	}
	ml.compactAt, m.queue.tooLarge = &meta, false // it may have shrunk
	ml.compactWhenFollowed(m)
	if m.leaveSoon(); m.running() {
		m.loop.touch(m)
	}
}

// compactWhenFollowed compacts the log once every active follower has the entries, so that a short lag does not cost a
// snapshot.
func (ml *memberLog) compactWhenFollowed(m *member) {
	if ml.followed(m) && !ml.keepsLog(m) {
		ml.compact(m)
	}
}

func (ml *memberLog) followed(m *member) bool {
	return ml.compactAt != nil && !m.core.Installing() && (m.core.Role() != consensus.Leader || m.core.MinMatch() >= ml.compactAt.Index)
}

// compact removes the log up to compactAt.
func (ml *memberLog) compact(m *member) {
	meta := *ml.compactAt
	ml.compactAt = nil
	if err := m.core.Compact(meta); err != nil {
		m.host.log.Debug("the log was not compacted", "group", m.spec.Name, "index", meta.Index, "error", err)
		return
	}
	if ml.unlogged {
		return
	}
	m.loop.openBatch().Compact(m.disk.LogKey(), meta.Index, meta.Term)
}

// compactToSnapshot removes the log that the newest snapshot has made needless, as Close leaves it. It runs on the event loop.
func (ml *memberLog) compactToSnapshot(m *member) {
	if ml.unlogged {
		return
	}
	index, term := m.core.SnapshotIndex()
	if logged, ok := m.host.wal.Load(m.disk.LogKey()); ok && logged.Base < index && index <= logged.Last {
		m.loop.openBatch().Compact(m.disk.LogKey(), index, term)
	}
}

// submitNow passes the open batch to the log, and returns 1 if the log does not take it yet.
func (l *eventLoop) submitNow() (left int, _ error) {
	if l.batch != nil {
		l.submit()
	}
	if l.batch != nil {
		left = 1
	}
	return left, nil
}
