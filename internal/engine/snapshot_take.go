package engine

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
	"github.com/raftfleet/raftfleet/internal/store"
)

const (
	// snapshotPause is the least time between two snapshots of a group: the group's own log waits for the syncs of a
	// snapshot. The pause ends early if the log has grown to snapshotHurry times the usual limit.
	snapshotPause = time.Second
	snapshotHurry = 16
	// snapshotRetry is the pause after a snapshot that failed, or before one that frees little.
	snapshotRetry = 10 * time.Second
	// longestCatalogLog is about as many bytes as a start replays in two seconds. The node serves nobody before that.
	longestCatalogLog = 16 << 20
)

// snapshotWhenDue takes a snapshot if the log since the last one is long enough. It runs on the apply worker.
func (m *member) snapshotWhenDue() {
	a := &m.applyState
	if !a.state.Ready() {
		return
	}
	m.measureState()
	if wanted := a.wanted; len(wanted) > 0 {
		if m.takeSnapshot(func(err error) {
			for _, done := range wanted {
				done(err)
			}
		}) {
			a.wanted, m.patient = nil, false
		}
		return
	}
	c := a.config.Load()
	limit := min(max(a.snapshotSize.Load()*int64(c.SnapshotFactor), c.SnapshotLeast), c.SnapshotMost)
	if m.spec.Group.IsCatalog() {
		limit = min(limit, longestCatalogLog)
	}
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

// wantSnapshot has a snapshot taken that may wait for those of other members. done must not block, and may be called twice.
func (m *member) wantSnapshot(done func(error)) {
	a := &m.applyState
	m.enqueueTask(applyTask{
		do:      func() { a.wanted, m.patient = append(a.wanted, done), len(a.wanted) == 0 },
		dropped: func() { done(m.endedError()) },
	})
}

// takeSnapshot captures the state on the apply worker, between two commands. Another worker writes it, and calls done, which is nil if
// nobody waits for the snapshot. It returns false, and does nothing, while another snapshot is written.
func (m *member) takeSnapshot(done func(error)) bool {
	a := &m.applyState
	if a.snapshotRefused.Store(true); a.snapshotting.Swap(true) {
		return false
	}
	a.snapshotRefused.Store(false)
	patient := done == nil || m.patient && len(a.wanted) == 1
	deferrable := done != nil && patient && m.early.Load()
	if done == nil {
		done = func(error) {}
	}
	write, inPlace, err := m.capture()
	if err != nil {
		a.snapshotting.Store(false)
		a.logBytes.Store(0) // otherwise the next attempt would follow at the next entry
		m.snapshotFailed("a snapshot could not be captured", err)
		m.noteUnsaved(err)
		done(err)
		return true
	}
	head := a.state.Head()
	meta := consensus.SnapshotMeta{Index: a.state.Index, Term: a.term, Config: a.membership.Clone(), ConfigIndex: a.memberIndex}
	info := m.info.Load()
	asleep := info.Asleep && !info.awaitsTurn && !m.recallsBehind() // else the next start must look whether all members have everything
	asleep = asleep && m.host.ctx.Err() == nil                      // a member that is in memory at Close is loaded by the next start, as without this snapshot
	var mark idleMark
	if asleep && m.unloadAfter() > 0 && !m.hasEffects() {
		mark = m.markAt(meta.Index)
	}
	logBytes := a.logBytes.Swap(0)
	save := func() writtenSnapshot {
		return m.writeSnapshot(inPlace, func(w io.Writer) error {
			if len(head) > rsm.MaxHeadBytes {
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
	m.host.snapshotWorkers.Push(func() bool {
		s, voted := save(), *m.voted.Load()
		s.mark, s.patient, s.logBytes = mark, patient, logBytes
		commit := func() (again bool) {
			m.commitSnapshot(s, meta, voted, func(err error) { m.snapshotEnded(s, meta, err, done) })
			return false
		}
		if !deferrable || s.err != nil || s.size > maxDeferredBytes || !m.loop.call(func() {
			if m.leaveBefore(s, meta, voted) {
				done(nil)
			} else {
				m.host.snapshotWorkers.Push(commit)
			}
		}) {
			commit()
		}
		return false
	})
	return true
}

// snapshotEnded is called when a snapshot is durable, or has failed.
func (m *member) snapshotEnded(s writtenSnapshot, meta consensus.SnapshotMeta, err error, done func(error)) {
	a := &m.applyState
	if err != nil && s.err == nil {
		s.writer.Abort()
	}
	if err == nil {
		a.savedAt.Store(meta.Index)
	}
	m.endSnapshotting()
	defer done(err)
	switch {
	case errors.Is(err, errDestroyed), errors.Is(err, ErrStopped):
	case m.host.noteStore(err) != nil:
		m.snapshotFailed("a snapshot could not be saved; the log is kept", err)
	default:
		a.snapshotSize.Store(s.size)
		m.loop.call(func() { m.snapshotSaved(meta) })
	}
}

func (m *member) snapshotFailed(what string, err error) {
	m.applyState.snapshotAgain.Store(m.host.exec.Monotonic() + int64(snapshotRetry))
	m.host.log.Error(what, "group", m.spec.Name, "error", err)
}

// endSnapshotting lets the apply worker take the snapshot that it has wanted meanwhile.
func (m *member) endSnapshotting() {
	a := &m.applyState
	if a.snapshotting.Store(false); a.snapshotRefused.Load() {
		m.enqueueTask(applyTask{do: func() {}})
	}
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
		if m.running() && m.unsaved != why {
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

// capture asks the machine for its state. If inPlace is true, write must be called before the next command is applied.
// A panic becomes an error, since the machine can still be used.
func (m *member) capture() (write func(io.Writer) error, inPlace bool, err error) {
	m.applyState.guard.slot.Set(running.Snapshot, nil, 0)
	defer m.applyState.guard.slot.Wait()
	return capture(&m.applyState.state, m.readableRules())
}

func capture(s *rsm.State, rules int) (write func(io.Writer) error, inPlace bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the machine panicked while its state was captured: %v", p)
		}
	}()
	return s.Capture(rules)
}

var errDestroyed = errors.New("the member was removed meanwhile")

// writtenSnapshot is a snapshot whose body is complete, but not durable yet. If err is set, the body could not be
// written.
type writtenSnapshot struct {
	writer store.SnapshotWriter
	size   int64
	err    error

	mark     idleMark
	patient  bool  // see store.Snapshot
	logBytes int64 // since the last snapshot
}

// header returns what the store keeps beside the body.
func (s *writtenSnapshot) header(meta consensus.SnapshotMeta, voted vote) store.Snapshot {
	config, mark := meta.Config.AppendBinary(nil), s.mark
	if len(config) > store.MaxConfigBytes-store.DueBytes {
		mark = idleMark{} // it goes into the record
	}
	return store.Snapshot{
		Index: meta.Index, Term: meta.Term, Config: config, ConfigIndex: meta.ConfigIndex,
		VoteTerm: voted.term, Vote: uint64(voted.member), Idle: mark.index != 0, Due: mark.due, Size: s.size, Patient: s.patient,
	}
}

// writeSnapshot writes the body of a snapshot to the store. applying is true on an apply worker.
func (m *member) writeSnapshot(applying bool, body func(io.Writer) error) (s writtenSnapshot) {
	m.encoding(applying, func(slot *running.Slot) { s = m.writeSnapshotIn(slot, applying, body) })
	return s
}

// encoding calls f, which lets the machine write its state, with the slot of the apply worker or of a snapshot worker.
func (m *member) encoding(applying bool, f func(*running.Slot)) {
	if !applying {
		m.host.calls.Run(m.spec.Group, m.spec.Name, (*savingOwner)(m), f)
		return
	}
	slot := m.applyState.guard.slot
	defer slot.Wait()
	f(slot)
}

func (m *member) writeSnapshotIn(slot *running.Slot, applying bool, body func(io.Writer) error) (s writtenSnapshot) {
	if s.writer, s.err = m.host.store.CreateSnapshot(m.key()); s.err != nil {
		return s
	}
	out := &snapshotWriter{w: s.writer, host: m.host, slot: slot, applying: applying}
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

// maxCommitting is how many bytes of small snapshots may wait for the store beside the snapshot workers. Each counts 2 KiB more.
const maxCommitting = 8 << 20

// commitSnapshot makes a written snapshot durable, unless the member is gone or has a newer one. It runs on a snapshot worker. If the snapshot is small,
// the worker goes on meanwhile, so that many share a transaction. So done must not block.
func (m *member) commitSnapshot(s writtenSnapshot, meta consensus.SnapshotMeta, voted vote, done func(error)) {
	if s.err != nil {
		done(s.err)
		return
	}
	if m.host.manual {
		m.storeMu.Lock()
	} else if !m.storeMu.TryLock() { // another snapshot of the member may wait for the store
		m.host.snapshotWorkers.Go(func() {
			m.storeMu.Lock()
			m.commitLocked(s, meta, voted, done)
		})
		return
	}
	m.commitLocked(s, meta, voted, done)
}

// commitLocked goes on with commitSnapshot, and unlocks storeMu before it calls done.
func (m *member) commitLocked(s writtenSnapshot, meta consensus.SnapshotMeta, voted vote, done func(error)) {
	h := m.host
	if stores, err := m.mayStore(meta.Index); !stores {
		s.writer.Abort()
		m.storeMu.Unlock()
		done(err)
		return
	}
	m.storedUpTo = max(m.storedUpTo, meta.Index)
	header := s.header(meta, voted)
	committed := func(err error) {
		if err == nil {
			m.savedVote.Store(&voted)
			if header.Idle {
				m.mark.Store(&storedMark{idleMark: s.mark})
			}
		}
		m.storeMu.Unlock()
		done(err)
	}
	share := s.size + 2<<10
	w, queues := s.writer.(store.QueuingWriter)
	if !queues || s.size > longSnapshot || h.manual || h.committing.Load()+share > maxCommitting {
		committed(s.writer.Commit(header))
		return
	}
	h.committing.Add(share)
	h.snapshotWorkers.Hold()
	w.CommitThen(header, func(err error) {
		if err == nil {
			committed(nil)
		} else { // it is logged, and the program's logger may block
			h.snapshotWorkers.Go(func() { committed(err) })
		}
		h.committing.Add(-share)
		h.snapshotWorkers.Release()
	})
}

// mayStore reports whether the store should get a snapshot of an index. The caller holds storeMu.
func (m *member) mayStore(index uint64) (bool, error) {
	if m.destroyed {
		return false, errDestroyed
	}
	if index > m.storedUpTo {
		return true, nil
	}
	have, ok, err := m.host.store.SnapshotInfo(m.key())
	return err != nil || !ok || have.Index < index || have.Index == index && m.snapshotDamaged.Load(), nil
}

// longSnapshot is the size in bytes above which writing or loading a snapshot takes noticeable time.
const longSnapshot = 64 << 10

// snapshotWriter writes a long snapshot without delaying other groups. It yields the processor from time to time. If it
// runs on an apply worker, that worker gets a substitute.
type snapshotWriter struct {
	w        io.Writer
	host     *Host
	slot     *running.Slot // a machine that writes on is not stuck
	applying bool
	size     int64
	yielded  int64  // the size when the processor was yielded last
	back     func() // ends the work of the substitute
}

func (s *snapshotWriter) Write(b []byte) (int, error) {
	if s.host.ctx.Err() != nil && !s.host.closeSaves.Load() {
		return 0, ErrStopped
	}
	s.slot.Wait()
	n, err := s.w.Write(b)
	s.slot.Set(running.Snapshot, nil, 0)
	s.size += int64(n)
	if s.size-s.yielded >= longSnapshot {
		s.yielded = s.size
		if s.applying && s.back == nil {
			s.back = s.host.applyWorkers.StandIn()
		}
		runtime.Gosched()
	}
	return n, err
}

// snapshotSaved compacts the log up to a durable snapshot. It runs on the event loop.
func (m *member) snapshotSaved(meta consensus.SnapshotMeta) {
	if !m.running() {
		return
	}
	if m.compactAt != nil {
		m.compact() // slow followers had enough time: since then another snapshot was taken
	}
	m.compactAt, m.tooLarge = &meta, false // it may have shrunk
	m.compactWhenFollowed()
	if m.leaveSoon(); m.running() {
		m.loop.touch(m)
	}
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
