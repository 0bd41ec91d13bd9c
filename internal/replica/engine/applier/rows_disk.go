package applier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Rows go to the disk with snapshots, see package rowstore. The methods here that are not exported run on the apply worker.

// buffersFilled returns how many times the changed rows fill the memory that they may use.
func (sn *Snapshots) buffersFilled() int64 {
	buffered, _ := sn.a.state.Object.BufferedRows()
	if buffered == 0 || sn.a.node.Disk.Rows == nil {
		return 0
	}
	buffer := sn.a.node.Disk.Rows.BufferBytes(sn.a.state.Object.Rows().Total().Bytes, sn.a.node.LacksMemory())
	if sn.a.state.Object.RowsOnDisk() != nil { // so the members write and compact at different times, and a majority stays fast
		buffer -= buffer / 16 * int64(sn.a.spec.Member%4)
	}
	return buffered / max(buffer, int64(len(sn.a.state.Object.Data())), 1)
}

// rowsAreDue reports whether a snapshot should free the memory of changed rows, or the space of deleted ones.
func (sn *Snapshots) rowsAreDue() bool {
	return (sn.buffersFilled() > 0 || sn.rowsHaveShrunk()) && sn.a.state.Index > sn.savedAt.Load() && !sn.SnapshotHasFailed()
}

func (sn *Snapshots) rowsHaveShrunk() bool {
	if sn.a.state.Build.Schema() == nil && sn.a.state.Object.RowsOnDisk() == nil {
		return false
	}
	stored, _ := sn.a.node.Disk.Rows.Bytes(sn.a.spec.Key())
	return stored > 0 && (sn.a.state.Object.RowsOnDisk() == nil || sn.a.node.Disk.Rows.WorthReclaiming(stored, sn.a.state.Object.Rows().Total().Bytes))
}

// retryRows is called on any goroutine after a snapshot has failed. One that frees space is repeated although no command may follow.
func (sn *Snapshots) retryRows() {
	if stored, _ := sn.a.node.Disk.Rows.Bytes(sn.a.spec.Key()); stored == 0 {
		return
	}
	sn.a.Do(func(*Worker) {
		if sn.rowsHaveShrunk() {
			sn.a.node.Disk.Rows.MakeRoom(sn.a.spec.Key())
			sn.a.node.Exec.AfterFunc(SnapshotRetry, func() { sn.a.Do(func(*Worker) {}) })
		}
	})
}

// snapshotOrWait is takeSnapshot. But if rows change faster than the disk takes them, the group waits for the last one.
func (sn *Snapshots) snapshotOrWait(done func(error)) bool {
	for !sn.takeSnapshot(done) {
		if sn.a.node.Manual || sn.buffersFilled() < 2 || sn.a.node.Ctx.Err() != nil {
			return false
		}
		time.Sleep(time.Millisecond)
	}
	return true
}

// captureStored is capture for the member's own snapshot.
func (sn *Snapshots) captureStored() (head []byte, write func(io.Writer) error, inPlace bool, changes *rows.Frozen, err error) {
	var create func() rows.Disk
	if sn.buffersFilled() > 0 {
		create = func() rows.Disk { return sn.a.node.Disk.Rows.Create(sn.a.spec.Key()) }
	}
	if create != nil || sn.a.state.Object.RowsOnDisk() != nil || sn.a.state.CutIsVolatile() {
		sn.a.machineMu.Lock()
		defer sn.a.machineMu.Unlock()
	}
	sn.a.guard.slot.Set(watchdog.Snapshot, nil, 0)
	defer sn.a.guard.slot.Wait()
	err = safely("captured", func() error {
		head, write, inPlace, changes, err = sn.a.state.CaptureStored(sn.a.ReadableRules(), create)
		return err
	})
	return head, write, inPlace, changes, err
}

// endVolatileCut frees the rows of a backup that is over. No entry may come that does, since the leader may never have had them.
func (sn *Snapshots) endVolatileCut() {
	if sn.a.state.CutIsVolatile() && sn.a.node.Cut() > sn.a.state.Cut.Number() {
		sn.a.machineMu.Lock()
		defer sn.a.machineMu.Unlock()
		sn.a.node.LongCut.Offer(sn.a.spec.Group, sn.a.state.Cut)
		sn.a.state.Cut.GiveUp()
	}
}

// rowsAreGone reports whether an error only says that the member is about to restore a snapshot, or to stop.
func rowsAreGone(err error) bool {
	return errors.Is(err, rowstore.ErrReplaced) || errors.Is(err, store.ErrClosed)
}

// Unread returns the error for a caller whose answer may lack rows. Another member can answer.
func (a *Applier) Unread(s *rsm.State) error {
	if err := s.Object.RowsErr(); err != nil {
		return fmt.Errorf("group %q: %v: %w", a.spec.Name, err, ErrStopped)
	}
	return nil
}

// ExportsFromMemory reports whether OpenMemory must be used in place of the next snapshot, since that may lack the rows of a backup's cut.
func (sn *Snapshots) ExportsFromMemory(ctx context.Context) bool {
	if k := sn.a.Kind(); sn.a.node.Disk.Rows == nil || k != nil && !k.Object {
		return false
	}
	does, _ := Between(ctx, sn.a, func(*Worker) (bool, error) { // the export meets the same error
		return sn.a.state.Object.RowsOnDisk() != nil || sn.a.state.Cut.KeepsRowsForBackup() || sn.buffersFilled() > 0, nil
	})
	return does
}

// StoreRows returns when the disk has all changes of rows up to now, and the snapshot has none of them.
func (sn *Snapshots) StoreRows(ctx context.Context) error {
	for range 2 {
		_, err := workers.Await(ctx, sn.a.node.Exec, func(done func(struct{}, error)) {
			sn.a.enqueue(task{do: func(*Worker) {
				if !sn.a.state.Ready() {
					done(struct{}{}, sn.a.Ended())
					return
				}
				sn.wanted = append(sn.wanted, func(err error) { done(struct{}{}, cmp.Or(err, sn.a.node.Disk.Rows.Unwritten(sn.a.spec.Key()))) })
			}, dropped: func() { done(struct{}{}, sn.a.Ended()) }})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// StoredBytes returns about the size of the snapshot that another member would get.
func (sn *Snapshots) StoredBytes() int64 { return sn.SnapshotSize() + sn.a.disk.RowBytes() }

// CopySize estimates how many bytes a snapshot has on its way. Rows on disk are compressed, and travel as they are read.
func (sn *Snapshots) CopySize(s store.Snapshot) int64 {
	if s.Size > 0 {
		return s.Size
	}
	const framing = 4 // bytes around a row
	size := sn.StoredBytes()
	_ = sn.a.Read(func(state *rsm.State) error { // if it is busy, the size on disk must do
		total := state.Object.Rows().Total()
		size = total.Bytes + framing*total.Rows
		return nil
	})
	return size
}
