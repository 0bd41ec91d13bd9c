package erasure

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// EraseFiles removes from the node's files what no member needs any more.
func (e *Eraser) EraseFiles(ctx context.Context) error {
	if e.host.WentBack() {
		return errors.New("a part of the data folder went back in time, and the node has not found all its members yet")
	}
	return errors.Join(e.eraseRows(ctx), e.eraseLogAndStore(ctx))
}

func (e *Eraser) eraseLogAndStore(ctx context.Context) error {
	if err := e.eraseLog(ctx); err != nil {
		return err
	}
	limited, cancel := scheduler.WithTimeout(ctx, e.host.Disk.Exec, eraseTimeout)
	defer cancel()
	err := e.host.Disk.Store.Erase(limited)
	if errors.Is(err, store.ErrFailed) {
		e.host.Disk.OnFailure(err)
	}
	if err != nil {
		return err
	}
	return e.checkRecords()
}

func (e *Eraser) eraseLog(ctx context.Context) error {
	// The log of a destroyed member is deleted a moment after the member.
	destroyed := slices.DeleteFunc(e.host.Disk.Log.Members(), func(k wal.Member) bool { return e.host.Disk.MayHaveRecord(k) || k.Group == 0 })
	if err := e.awaitNone(ctx, "logs of deleted members", func() (int, error) {
		destroyed = slices.DeleteFunc(destroyed, func(k wal.Member) bool { _, has := e.host.Disk.Log.Load(k); return !has })
		return len(destroyed), nil
	}); err != nil {
		return err
	}
	for loop := range e.host.Loops {
		if err := e.awaitNone(ctx, "batches for the log", func() (int, error) { return e.host.Submit(ctx, loop) }); err != nil {
			return err
		}
	}
	segments, err := e.host.Disk.Log.Erase()
	if err != nil {
		return err
	}
	err = e.awaitNone(ctx, "old segments of the log", segments.Step)
	if errors.Is(err, wal.ErrFailed) { // no other write may follow that would notice it
		e.host.Disk.OnFailure(err)
	}
	return err
}

// awaitNone waits until count returns 0. It gives up if the number stays the same for eraseTimeout.
func (e *Eraser) awaitNone(ctx context.Context, what string, count func() (int, error)) error {
	for before, since := 0, int64(0); ; {
		left, err := count()
		if left == 0 || err != nil {
			return err
		}
		if now := e.host.Disk.Exec.Monotonic(); left != before {
			before, since = left, now
		} else if now-since > int64(eraseTimeout) {
			return fmt.Errorf("%d %s are left: see the node's log", left, what)
		}
		if err := scheduler.Sleep(ctx, e.host.Disk.Exec, erasePoll); err != nil {
			return err
		}
	}
}

// checkRecords returns an error if the store has a member that was not started, so that nothing erases or deletes it.
func (e *Eraser) checkRecords() error {
	for page, err := range e.host.Disk.Store.MemberPages() {
		if err != nil {
			return err
		}
		for _, r := range page {
			if r.Err == nil {
				continue
			}
			if listed, _ := e.host.Lists(r.Key); !listed {
				return fmt.Errorf("%w: drain the node, and give it an empty data folder", r.Err)
			}
		}
	}
	return nil
}

// eraseRows removes deleted and overwritten rows from the files of the row store, and their keys from snapshots.
func (e *Eraser) eraseRows(ctx context.Context) (first error) {
	for _, k := range e.host.Disk.Rows.Members() {
		if listed, failed := e.host.Lists(k); !listed || failed { // the erase is incomplete while it is there
			continue
		}
		m, err := e.host.Load(ctx, k.Group)
		if err == nil {
			limited, cancel := m.Applier.UntilStuck(ctx)
			err = m.Applier.Snapshots.StoreRows(limited)
			cancel()
		}
		if err != nil && first == nil { // the rows of the others are erased anyway
			first = fmt.Errorf("the rows of %s: %w", k, err)
		}
	}
	return errors.Join(first, e.host.Disk.Rows.Erase(ctx))
}
