package engine

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/store"
)

const (
	// snapshotPause is the least time between two snapshots of a group: the group's own log waits for the syncs of a
	// snapshot. The pause ends early if the log has grown to snapshotHurry times the usual limit.
	snapshotPause = time.Second
	snapshotHurry = 16
	// snapshotRetry is the pause after a snapshot that failed, or before one that frees little.
	snapshotRetry = 10 * time.Second
)

// snapshotWhenDue takes a snapshot if the log since the last one is long enough. It runs on the apply worker.
func (m *member) snapshotWhenDue() {
	a := &m.applyState
	if a.machine == nil {
		return
	}
	if wanted := a.wanted; len(wanted) > 0 {
		if m.takeSnapshot(func(err error) {
			for _, done := range wanted {
				done(err)
			}
		}) {
			a.wanted = nil
		}
		return
	}
	c := a.config.Load()
	limit := min(max(a.snapshotSize.Load()*int64(c.SnapshotFactor), c.SnapshotLeast), c.SnapshotMost)
	shrink := a.shrink.Load() && a.shrink.Swap(false) && m.worthShrinking()
	if a.logBytes.Load() < limit && !shrink {
		return
	}
	now := m.host.exec.Monotonic()
	if now < a.snapshotAgain.Load() {
		return
	}
	if soon := !shrink && now-a.snapshotAt < int64(snapshotPause); soon && a.logBytes.Load() < min(limit*snapshotHurry, c.SnapshotMost) {
		return
	}
	a.snapshotAt = now
	m.takeSnapshot(nil)
}

// takeSnapshot captures the state on the apply worker, between two commands. Another worker writes it, and calls done, which is nil if
// nobody waits for the snapshot. It returns false, and does nothing, while another snapshot is written.
func (m *member) takeSnapshot(done func(error)) bool {
	a := &m.applyState
	if a.snapshotting.Swap(true) {
		return false
	}
	patient := done == nil
	if patient {
		done = func(error) {}
	}
	failed := func(what string, err error) {
		a.snapshotAgain.Store(m.host.exec.Monotonic() + int64(snapshotRetry))
		m.host.log.Error(what, "group", m.spec.Name, "error", err)
	}
	write, inPlace, err := m.capture()
	if err != nil {
		a.snapshotting.Store(false)
		a.logBytes.Store(0) // otherwise the next attempt would follow at the next entry
		failed("a snapshot could not be captured", err)
		m.noteUnsaved(err)
		done(err)
		return true
	}
	head := a.snapshotHead()
	meta := consensus.SnapshotMeta{Index: a.index, Term: a.term, Config: a.membership.Clone(), ConfigIndex: a.memberIndex}
	asleep := m.info.Load().Asleep && !m.recallsBehind() // else the next start must look whether all members have everything
	idle := asleep && m.unloadAfter() > 0 && a.sealed.Load() == 0 && a.removeAfter.Load() == 0 && a.timers.Len() == 0 && !m.hasEffects()
	a.logBytes.Store(0)
	save := func() writtenSnapshot {
		return m.writeSnapshot(inPlace, func(w io.Writer) error {
			if len(head) > maxSnapshotPart {
				return fmt.Errorf("%d bytes of sessions: nobody could read them again", len(head))
			}
			if _, err := w.Write(head); err != nil {
				return err
			}
			out := &errorNoter{Writer: w}
			err := write(out)
			if out.err == nil { // else the disk is at fault, not the state
				m.noteUnsaved(err)
			}
			return err
		})
	}
	if inPlace { // now, before the next command changes the state
		s := save()
		save = func() writtenSnapshot { return s }
	}
	m.host.snapshotWorkers.push(func() bool {
		s := save()
		s.idle, s.patient = idle, patient
		err := m.commitSnapshot(s, meta, *m.voted.Load())
		if err != nil && s.err == nil {
			s.writer.Abort()
		}
		a.snapshotting.Store(false)
		m.enqueueTask(applyTask{do: func() {}}) // another one may be wanted
		done(err)
		switch {
		case errors.Is(err, errDestroyed), errors.Is(err, ErrStopped):
		case m.host.noteStore(err) != nil:
			failed("a snapshot could not be saved; the log is kept", err)
		default:
			a.snapshotSize.Store(s.size)
			m.loop.call(func() { m.snapshotSaved(meta) })
		}
		return false
	})
	return true
}

// noteUnsaved publishes why the machine could not write its state, or that it could.
func (m *member) noteUnsaved(err error) {
	why := ""
	if err != nil {
		why = err.Error()
	} else if m.info.Load().Unsaved == "" {
		return
	}
	m.loop.call(func() {
		if m.running && m.unsaved != why {
			m.unsaved = why
			m.publish()
		}
	})
}

// errorNoter remembers the last error of a writer.
type errorNoter struct {
	io.Writer
	err error
}

func (w *errorNoter) Write(b []byte) (n int, err error) {
	if n, err = w.Writer.Write(b); err != nil {
		w.err = err
	}
	return n, err
}

// An inPlaceMachine can write its state without a copy, while no command changes it.
type inPlaceMachine interface {
	// SnapshotInPlace is like Machine.Snapshot. If inPlace is true, the state must not change until write has returned.
	SnapshotInPlace() (write func(io.Writer) error, inPlace bool, err error)
}

// capture asks the machine for its state. If inPlace is true, write must be called before the next command is applied.
// A panic becomes an error, since the machine can still be used.
func (m *member) capture() (write func(io.Writer) error, inPlace bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the machine panicked while its state was captured: %v", p)
		}
	}()
	if machine, ok := m.applyState.machine.(interface{ SnapshotUnder(rules int) }); ok {
		machine.SnapshotUnder(m.readableRules())
	}
	if machine, ok := m.applyState.machine.(inPlaceMachine); ok {
		return machine.SnapshotInPlace()
	}
	write, err = m.applyState.machine.Snapshot()
	return write, false, err
}

var errDestroyed = errors.New("the member was removed meanwhile")

// writtenSnapshot is a snapshot whose body is complete, but not durable yet. If err is set, the body could not be
// written.
type writtenSnapshot struct {
	writer store.SnapshotWriter
	size   int64
	err    error

	idle, patient bool // see store.Snapshot
}

// writeSnapshot writes the body of a snapshot to the store. applying is true on an apply worker.
func (m *member) writeSnapshot(applying bool, body func(io.Writer) error) (s writtenSnapshot) {
	if s.writer, s.err = m.host.store.CreateSnapshot(m.key()); s.err != nil {
		return s
	}
	out := &snapshotWriter{w: s.writer, host: m.host, applying: applying}
	defer func() {
		if p := recover(); p != nil {
			s.err = fmt.Errorf("the machine panicked while its state was written: %v", p)
		}
		if out.back != nil {
			out.back()
		}
		if s.size = out.size; s.err != nil {
			s.writer.Abort()
		}
	}()
	s.err = body(out)
	return s
}

// commitSnapshot makes a written snapshot durable, unless the member is gone or has a newer one.
func (m *member) commitSnapshot(s writtenSnapshot, meta consensus.SnapshotMeta, voted vote) error {
	if s.err != nil {
		return s.err
	}
	if s.size <= longSnapshot {
		defer m.host.snapshotWorkers.standIn()() // so that small snapshots share a transaction of the store
	}
	m.storeMu.Lock()
	defer m.storeMu.Unlock()
	if m.destroyed {
		s.writer.Abort()
		return errDestroyed
	}
	if have, ok, err := m.host.store.SnapshotInfo(m.key()); err == nil && ok && (have.Index > meta.Index || have.Index == meta.Index && !m.snapshotDamaged.Load()) {
		s.writer.Abort()
		return nil
	}
	err := s.writer.Commit(store.Snapshot{
		Index: meta.Index, Term: meta.Term, Config: meta.Config.AppendBinary(nil), ConfigIndex: meta.ConfigIndex,
		VoteTerm: voted.term, Vote: uint64(voted.member), Idle: s.idle, Size: s.size, Patient: s.patient,
	})
	if err == nil {
		m.savedVote.Store(&voted)
		if s.idle {
			m.idleAt.Store(meta.Index)
		}
	}
	return err
}

// longSnapshot is the size in bytes above which writing or loading a snapshot takes noticeable time.
const longSnapshot = 64 << 10

// snapshotWriter writes a long snapshot without delaying other groups. It yields the processor from time to time. If it
// runs on an apply worker, that worker gets a substitute.
type snapshotWriter struct {
	w        io.Writer
	host     *Host
	applying bool
	size     int64
	yielded  int64  // the size when the processor was yielded last
	back     func() // ends the work of the substitute
}

func (s *snapshotWriter) Write(b []byte) (int, error) {
	if s.host.ctx.Err() != nil {
		return 0, ErrStopped
	}
	n, err := s.w.Write(b)
	s.size += int64(n)
	if s.size-s.yielded >= longSnapshot {
		s.yielded = s.size
		if s.applying && s.back == nil {
			s.back = s.host.applyWorkers.standIn()
		}
		runtime.Gosched()
	}
	return n, err
}

// snapshotSaved compacts the log up to a durable snapshot. It runs on the event loop.
func (m *member) snapshotSaved(meta consensus.SnapshotMeta) {
	if !m.running {
		return
	}
	if m.compactAt != nil {
		m.compact() // slow followers had enough time: since then another snapshot was taken
	}
	m.compactAt = &meta
	m.compactWhenFollowed()
	m.loop.touch(m)
}

// compactWhenFollowed compacts the log once every active follower has the entries, so that a short lag does not cost a
// snapshot.
func (m *member) compactWhenFollowed() {
	if m.compactAt == nil || m.core.Installing() || m.core.Role() == consensus.Leader && m.core.MinMatch() < m.compactAt.Index {
		return
	}
	m.compact()
}

// compact removes the log up to compactAt.
func (m *member) compact() {
	meta := *m.compactAt
	m.compactAt = nil
	if err := m.core.Compact(meta); err != nil {
		m.host.log.Debug("the log was not compacted", "group", m.spec.Name, "index", meta.Index, "error", err)
		return
	}
	if m.unlogged {
		return
	}
	m.loop.openBatch()
	m.loop.batch.Compact(m.walKey(), meta.Index, meta.Term)
}
