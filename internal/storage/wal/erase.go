package wal

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// An Erasure replaces all files of a log by new ones, which get only the records that are still needed. That includes the spare segments: a
// recycled one has old records behind its header. The steps are those of any retirement, so a crash is harmless.
type Erasure struct {
	log     *Log
	flushed atomic.Bool   // the batches that were submitted before it are durable
	upTo    atomic.Uint64 // the newest segment that must go, 0 until the keeper has begun
}

// Erase begins to remove from the files all records that earlier batches have made needless. Call Step until that is done. It ends an earlier Erasure.
func (l *Log) Erase() (*Erasure, error) {
	s, err := l.Space()
	if err != nil {
		return nil, err
	}
	if l.Full() || s.Total != 0 && s.Free < s.Least {
		return nil, l.noRoomToErase()
	}
	e := &Erasure{log: l}
	atomics.Store(&l.erasure, e)
	return e, l.emptyRound(func(err error) { e.flushed.Store(err == nil) })
}

func (l *Log) noRoomToErase() error {
	return fmt.Errorf("%w: there is no room for new segments: free some space on the disk of %s", ErrFull, l.dir)
}

// emptyRound makes the writer run. Only a round seals the active segment.
func (l *Log) emptyRound(done func(error)) error {
	b := l.NewBatch()
	err := l.submit(b, true, done, false)
	if err != nil {
		b.Discard()
	}
	return err
}

// Step lets the erasure go on, and returns how many old segments are left. It does not wait for them. A full disk ends the erasure with ErrFull,
// because the log must recycle its segments then.
func (e *Erasure) Step() (left int, err error) {
	l, upTo := e.log, e.upTo.Load()
	numbers, _, err := listSegments(l.fs, l.dir)
	if err != nil {
		return 0, err
	}
	if atomics.Load(&l.erasure) != e {
		return 0, l.noRoomToErase()
	}
	if left, _ = slices.BinarySearch(numbers, upTo+1); upTo == 0 {
		left = len(numbers)
	} else if left == 0 {
		return 0, l.fs.SyncDir(l.dir)
	}
	l.wakeKeeper()
	return left, l.emptyRound(nil)
}

// beginErasure decides which segments must go. It waits for a retirement that is under way: that may have read entries which are needless by now,
// and would write them as void records. It runs on the keeper.
func (l *Log) beginErasure() {
	if e := atomics.Load(&l.erasure); e != nil && e.flushed.Load() && l.retiring == nil {
		e.upTo.CompareAndSwap(0, l.nextNumber-1)
	}
}

// erases reports whether the file of a segment must be removed, and not be recycled.
func (l *Log) erases(s *segment) bool {
	e := atomics.Load(&l.erasure)
	return e != nil && s.number <= e.upTo.Load()
}

// RemoveDamaged removes the segments of logs that were set aside, see Options.OnDamage.
func (l *Log) RemoveDamaged() error {
	names, err := l.fs.List(l.dir)
	if err != nil {
		return fmt.Errorf("wal: list folder: %w", err)
	}
	slices.Sort(names)
	for _, name := range names {
		if !strings.HasSuffix(name, damagedSuffix) {
			continue
		}
		if err := l.fs.Remove(l.path(name)); err != nil {
			return fmt.Errorf("wal: remove a damaged segment: %w", err)
		}
	}
	return l.fs.SyncDir(l.dir)
}
