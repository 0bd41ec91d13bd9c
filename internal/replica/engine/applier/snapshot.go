package applier

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

const (
	// snapshotPause is the least time between two snapshots of a group: the group's own log waits for the syncs of a
	// snapshot. The pause ends early if the log has grown to snapshotHurry times the usual limit.
	snapshotPause = time.Second
	snapshotHurry = 16
	// SnapshotRetry is the pause after a snapshot that failed, or before one that frees little.
	SnapshotRetry = 10 * time.Second
	// longestCatalogLog is about as many bytes as a start replays in two seconds. The node serves nobody before that.
	// A smaller catalog has a shorter log, since a byte of it takes several times as long to read as one of the snapshot.
	longestCatalogLog = 16 << 20
)

// Snapshots decides when a member takes a snapshot, and writes, reads and exports its state. Only the apply worker uses the fields that are not atomic.
type Snapshots struct {
	a               *Applier
	lastRun         uint64        // index of the last entry in which a command of a state machine ran
	savedAt         atomic.Uint64 // index of the newest snapshot that this member has taken or restored
	logBytes        atomic.Int64  // log applied since the last snapshot
	keptBytes       atomic.Int64  // log that logBytes no longer counts, and that no durable snapshot has replaced yet
	snapshotAt      int64         // monotonic time at which the last snapshot began
	snapshotSize    atomic.Int64  // of the last one
	snapshotAgain   atomic.Int64  // monotonic time before which no snapshot is taken, because the last one failed
	snapshotting    atomic.Bool
	snapshotRefused atomic.Bool   // because of snapshotting
	wanted          []func(error) // callers of the engine's OpenState that wait for a snapshot
	shrink          atomic.Bool   // take a snapshot soon, to shrink the log
	patient         bool          // the first of wanted can wait, see WantSnapshot
	measure         stateMeasure
}

// snapshotWhenDue takes a snapshot if the log since the last one is long enough. It runs on the apply worker.
func (sn *Snapshots) snapshotWhenDue() {
	if !sn.a.state.Ready() {
		return
	}
	sn.endVolatileCut()
	sn.measureState()
	if wanted := sn.wanted; len(wanted) > 0 {
		if sn.snapshotOrWait(func(err error) {
			for _, done := range wanted {
				done(err)
			}
		}) {
			sn.wanted, sn.patient = nil, false
		}
		return
	}
	if sn.rowsAreDue() {
		sn.snapshotOrWait(nil)
		return
	}
	c := atomics.Load(&sn.a.config)
	limit := min(max(sn.snapshotSize.Load()*int64(c.SnapshotFactor), c.SnapshotLeast), c.SnapshotMost)
	if sn.a.spec.Group.IsCatalog() {
		limit = min(limit, longestCatalogLog, max(longestCatalogLog/4, sn.snapshotSize.Load()/8))
	}
	rows := min(sn.a.state.Object.Rows().Total().Bytes, sn.snapshotSize.Load()) // tables are written again only after as much log
	shrink := sn.shrink.Load() && sn.shrink.Swap(false) && sn.worthShrinking()
	if sn.logBytes.Load() < max(limit, rows) && !shrink {
		return
	}
	now := sn.a.node.Exec.Monotonic()
	if now < sn.snapshotAgain.Load() {
		return
	}
	if soon := !shrink && now-sn.snapshotAt < int64(snapshotPause); soon && sn.logBytes.Load() < min(limit*snapshotHurry, c.SnapshotMost) {
		return
	}
	sn.snapshotAt = now
	sn.takeSnapshot(nil)
}

// WantSnapshot has a snapshot taken that may wait for those of other members. It calls done once, which must not block.
func (sn *Snapshots) WantSnapshot(done func(error)) {
	sn.a.enqueue(task{
		do:      func(*Worker) { sn.wanted, sn.patient = append(sn.wanted, done), len(sn.wanted) == 0 },
		dropped: func() { done(sn.a.Ended()) },
	})
}

// takeSnapshot captures the state on the apply worker, between two commands. Another worker writes it, and calls done, which is nil if
// nobody waits for the snapshot. It returns false, and does nothing, while another snapshot is written.
func (sn *Snapshots) takeSnapshot(done func(error)) bool {
	if sn.snapshotRefused.Store(true); sn.snapshotting.Swap(true) {
		return false
	}
	sn.snapshotRefused.Store(false)
	patient := done == nil || sn.patient && len(sn.wanted) == 1
	if done == nil {
		done = func(error) {}
	}
	head, write, inPlace, changes, err := sn.captureStored()
	if err != nil {
		sn.snapshotting.Store(false)
		sn.resetLogBytes() // otherwise the next attempt would follow at the next entry
		sn.snapshotFailed("a snapshot could not be captured", err)
		sn.a.events.Encoded(err)
		done(err)
		return true
	}
	meta := consensus.SnapshotMeta{Index: sn.a.state.Index, Term: sn.a.term, Config: sn.a.membership.Clone(), ConfigIndex: sn.a.memberIndex}
	mark := sn.a.events.Resting(meta.Index)
	sn.resetLogBytes()
	sn.measure.savedDroppable.Store(sn.a.droppable.Load())
	save := func() durable.Written {
		return sn.writeSnapshot(inPlace, func(w *snapshotWriter) error {
			if len(head) > snaphead.MaxHeadBytes {
				return fmt.Errorf("%d bytes of sessions: nobody could read them again", len(head))
			}
			err := withHead(w, head, write)
			if w.err == nil { // else the disk is at fault, not the state
				sn.a.events.Encoded(err)
			}
			return err
		})
	}
	if inPlace { // now, before the next command changes the state
		s := save()
		save = func() durable.Written { return s }
	}
	sn.a.node.SnapshotWorkers.Push(func() {
		s, voted := save(), sn.a.disk.Voted()
		s.Mark, s.Patient = mark, patient && changes == nil
		if s.Err == nil {
			s.Writer = sn.a.node.Disk.Rows.Attach(sn.a.spec.Key(), s.Writer, changes)
		}
		sn.a.disk.Commit(s, meta, voted, func(err error) { sn.snapshotEnded(s, meta, err, done) })
	})
	return true
}

// Bloated reports whether answers that have been dropped since make up much of the last snapshot.
func (sn *Snapshots) Bloated() bool {
	return 4*(int64(sn.measure.savedDroppable.Load())-sn.a.DroppableBytes()) > sn.snapshotSize.Load()
}

// resetLogBytes begins to count the log toward the next snapshot. It runs on the apply worker.
func (sn *Snapshots) resetLogBytes() {
	sn.keptBytes.Add(sn.logBytes.Load())
	sn.logBytes.Store(0)
}

// snapshotEnded is called when a snapshot is durable, or has failed.
func (sn *Snapshots) snapshotEnded(s durable.Written, meta consensus.SnapshotMeta, err error, done func(error)) {
	if err != nil && s.Err == nil {
		s.Writer.Abort()
	}
	if err == nil {
		sn.savedAt.Store(meta.Index)
		sn.snapshotSize.Store(s.Size)
		sn.keptBytes.Store(0) // before the next snapshot can add to it
	}
	if s.ChangesRows() {
		sn.snapshotRefused.Store(true) // so that the freed memory is counted
	}
	sn.endSnapshotting()
	defer done(err)
	switch {
	case errors.Is(err, durable.ErrDestroyed), errors.Is(err, ErrStopped), rowsAreGone(err):
	case sn.a.node.Disk.Note(err) != nil:
		sn.snapshotFailed("a snapshot could not be saved; the log is kept", err)
		sn.retryRows()
	default:
		sn.a.events.Saved(meta)
	}
}

func (sn *Snapshots) snapshotFailed(what string, err error) {
	sn.snapshotAgain.Store(sn.a.node.Exec.Monotonic() + int64(SnapshotRetry))
	sn.a.node.Log.Error(what, "group", sn.a.spec.Name, "error", err)
}

// endSnapshotting lets the apply worker take the snapshot that it has wanted meanwhile.
func (sn *Snapshots) endSnapshotting() {
	if sn.snapshotting.Store(false); sn.snapshotRefused.Load() {
		sn.a.enqueue(task{do: func(*Worker) {}})
	}
}

// minShrinkBytes is how much the log must have grown to justify a snapshot of a small state.
const minShrinkBytes = 4 << 10

// worthShrinking reports whether a snapshot frees more of the log than it writes. If the last snapshot is old, it is
// enough that it frees anything. It runs on the apply worker.
func (sn *Snapshots) worthShrinking() bool {
	if sn.logBytes.Load() < sn.snapshotSize.Load()+minShrinkBytes && sn.a.node.Exec.Monotonic()-sn.snapshotAt < int64(SnapshotRetry) {
		return false
	}
	if rows := sn.a.state.Object.Rows().Total().Bytes; rows > durable.LongSnapshot && sn.a.state.Object.RowsOnDisk() == nil && sn.logBytes.Load()+sn.snapshotSize.Load()-rows < rows/8 {
		return false
	}
	s, found, err := sn.a.node.Disk.Store.SnapshotInfo(sn.a.spec.Key())
	return err == nil && (!found || s.Index < sn.a.state.Index)
}

// ReplaceSnapshot is called when the snapshot of a member in memory is damaged. Its state is intact, so it writes another one.
func (sn *Snapshots) ReplaceSnapshot() {
	if sn.a.disk.SetDamaged(true) {
		return
	}
	sn.a.node.Log.Error("a member's snapshot is damaged; it is written again from memory", "group", sn.a.spec.Name)
	sn.a.enqueue(task{do: func(*Worker) {
		sn.wanted = append(sn.wanted, func(error) { sn.a.disk.SetDamaged(false) })
	}})
}

// ErrNothingNew says that a member needs no snapshot.
var ErrNothingNew = errors.New("no command has run since the last snapshot")

// MayHaveRun reports whether a command of a state machine has run since the last snapshot, or may still run.
func (sn *Snapshots) MayHaveRun() bool {
	sn.a.mu.Lock()
	defer sn.a.mu.Unlock()
	return sn.a.scheduled || sn.lastRun > sn.savedAt.Load() // without a worker, nobody changes lastRun
}

// SaveApplied takes a snapshot after all committed entries, if a command has run since the last one. It calls done once.
func (sn *Snapshots) SaveApplied(done func(error)) {
	sn.a.enqueue(task{do: func(*Worker) {
		if sn.a.state.Ready() && sn.lastRun > sn.savedAt.Load() {
			sn.wanted = append(sn.wanted, done)
		} else {
			done(ErrNothingNew)
		}
	}, dropped: func() { done(sn.a.Ended()) }})
}

// ShrinkLog has a snapshot taken soon, if that is worth it.
func (sn *Snapshots) ShrinkLog() {
	if !sn.shrink.Swap(true) {
		sn.a.Do(func(*Worker) {}) // the worker then checks whether a snapshot is due
	}
}

// ShortenCatalogLog has the catalog take a snapshot long before the usual limit, so that a start replays little unless
// the catalog has just changed a lot. It must be called seldom.
func (sn *Snapshots) ShortenCatalogLog() {
	if sn.logBytes.Load() > max(longestCatalogLog/32, sn.snapshotSize.Load()/64) {
		sn.ShrinkLog()
	}
}

// MaySnapshot returns false while a snapshot is taken, and for some time after one has failed. now is monotonic.
func (sn *Snapshots) MaySnapshot(now int64) bool {
	return !sn.snapshotting.Load() && now >= sn.snapshotAgain.Load()
}

// SnapshotHasFailed reports whether one has failed within SnapshotRetry.
func (sn *Snapshots) SnapshotHasFailed() bool {
	return sn.a.node.Exec.Monotonic() < sn.snapshotAgain.Load()
}

// HoldSnapshots lets another write take the place of a snapshot. The caller passes its result to release, which is nil if a snapshot is being taken.
func (sn *Snapshots) HoldSnapshots() (release func(error)) {
	if sn.snapshotting.Swap(true) {
		return nil
	}
	return func(err error) {
		if err != nil {
			sn.snapshotAgain.Store(sn.a.node.Exec.Monotonic() + int64(SnapshotRetry))
		}
		sn.endSnapshotting()
	}
}

// SnapshotSize returns the bytes of the last snapshot.
func (sn *Snapshots) SnapshotSize() int64 { return sn.snapshotSize.Load() }

// LogBytes returns how much log was applied since then.
func (sn *Snapshots) LogBytes() int64 { return sn.logBytes.Load() }

// TotalBytes returns StoredBytes plus the log since the last durable snapshot. It reads the counters in the order in
// which bytes move through them, so that a concurrent snapshot hides none.
func (sn *Snapshots) TotalBytes() int64 {
	return sn.logBytes.Load() + sn.keptBytes.Load() + sn.StoredBytes()
}

// StateBytes returns about how much memory the state needs, 0 if only the program knows.
func (sn *Snapshots) StateBytes() int64 { return sn.measure.bytes.Load() }

// RowMemory returns how much of that the rows of tables take.
func (sn *Snapshots) RowMemory() int64 { return sn.measure.rows.Load() }
