package engine

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/wal"
)

// submitBytes is the size at which a batch goes to the log before the iteration has ended.
const submitBytes = 256 << 10

// pendingWrites are the tickets that one batch of the log makes durable.
type pendingWrites struct {
	loop    *eventLoop
	members []*member
	tickets []uint64
	done    func(error) // complete, bound once
}

func (w *pendingWrites) add(m *member, ticket uint64) {
	w.members = append(w.members, m)
	w.tickets = append(w.tickets, ticket)
}

func (w *pendingWrites) release() {
	clear(w.members)
	w.members, w.tickets = w.members[:0], w.tickets[:0]
	w.loop.freeWrites.Put(w)
}

// complete is called by the log when the batch is durable or has failed.
func (w *pendingWrites) complete(err error) {
	l := w.loop
	if err != nil {
		l.host.logFailed(w, err)
		return
	}
	if len(w.tickets) == 0 {
		w.release()
		return
	}
	_ = l.post(0, func(in *inbox) { in.persisted = append(in.persisted, w) })
}

// openBatch makes sure that there is a batch to add to.
func (l *eventLoop) openBatch() {
	if l.batch != nil {
		return
	}
	l.batch = l.host.wal.NewBatch()
	w, ok := l.freeWrites.Get().(*pendingWrites)
	if !ok {
		w = &pendingWrites{loop: l}
		w.done = w.complete
	}
	l.writes = w
}

// beginLog resets a member's log, so that it begins after the snapshot. Nothing waits for this write: every later promise comes after it in
// the same log.
func (l *eventLoop) beginLog(m *member) {
	index, term := m.core.SnapshotIndex()
	state := walState(m.core.HardState())
	state.Commit = index
	l.openBatch()
	l.batch.Reset(m.walKey(), index, term, state)
	m.unlogged = false
}

// write adds one write of a member to the batch.
func (l *eventLoop) write(m *member, w *consensus.Write) {
	if m.unlogged {
		l.beginLog(m)
	}
	l.openBatch()
	l.entries = l.entries[:0]
	for i := range w.Entries {
		e := &w.Entries[i]
		l.entries = append(l.entries, wal.Entry{Index: e.Index, Term: e.Term, Kind: uint8(e.Kind), Data: e.Data})
	}
	m.disk.NoteVote(w.State)
	state := walState(w.State)
	m.commitMoved = false
	l.batch.Append(m.walKey(), &state, l.entries)
	clear(l.entries)
	l.writes.add(m, w.Ticket)
}

// writeCommit writes a commit index that has moved since the last write. Nothing waits for it.
func (l *eventLoop) writeCommit(m *member) {
	if !m.commitMoved || m.unlogged || m.failed != nil { // the core of a failed member may have entries that were not written
		return
	}
	m.commitMoved = false
	l.openBatch()
	state := walState(m.core.HardState())
	l.batch.Append(m.walKey(), &state, nil)
}

// submit passes the batch to the log. If the log is full or overloaded, the batch is kept and offered again in the next
// iteration, which follows a tick or a completed write.
func (l *eventLoop) submit() {
	batch, writes := l.batch, l.writes
	sync := len(writes.tickets) > 0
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
func (h *Host) submit(b *wal.Batch, sync bool, done func(error)) error {
	if h.beforeSubmit != nil {
		if err := h.beforeSubmit(); err != nil {
			return err
		}
	}
	return h.wal.Submit(b, sync, done)
}

func walState(s consensus.HardState) wal.State {
	return wal.State{Term: s.Term, Vote: uint64(s.Vote), Commit: s.Commit}
}

// logFailed stops the members whose batch the log refused as invalid. Any other error ends the node: after a failed write
// the log must not be written again.
func (h *Host) logFailed(w *pendingWrites, err error) {
	switch {
	case errors.Is(err, wal.ErrClosed):
	case errors.Is(err, wal.ErrInvalid):
		w.loop.call(func() {
			for _, m := range w.members {
				m.fail(err)
			}
		})
	default:
		h.diskFailed(err)
	}
}
