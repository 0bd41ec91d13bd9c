package wal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/yield"
)

const (
	// maxRoundBytes limits one write, so that the first of many batches does not
	// wait until all of them are written.
	maxRoundBytes = 4 << 20
	// gatherBytes is the size below which pieces are copied together.
	gatherBytes = 4 << 10
)

// errParked means that the writer cannot continue before there is space.
var errParked = errors.New("wal: writer waits for space")

var errClosedFull = fmt.Errorf("%w: the disk was full to the end: %w", ErrClosed, ErrFull)

// sharedLately is for how many rounds after one with several batches the writer expects that again.
const sharedLately = 4

// write is the writer's goroutine.
func (l *Log) write() {
	defer close(l.writerDone)
	var turns yield.Turns
	for alone := sharedLately; l.awaitWork(); alone++ {
		if alone < sharedLately && l.roundCanGrow() {
			turns.Give(l.queuedRecords) // a sync costs as much CPU time as dozens of records
		}
		l.writeStep()
		if len(l.taken) > 1 {
			alone = 0
		}
	}
}

// roundCanGrow reports whether further batches would be part of the next round.
func (l *Log) roundCanGrow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.work) == 0 && l.queuedBytes < maxRoundBytes && !l.closed
}

func (l *Log) queuedRecords() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range l.queue {
		n += len(b.records)
	}
	return n
}

// awaitWork waits until the writer has something to do. It returns false when the log is
// closed and everything is written.
func (l *Log) awaitWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.hasWork() {
		if l.closed && len(l.work)+len(l.queue) == 0 {
			return false
		}
		l.wake.Wait()
	}
	return true
}

// hasWork reports whether writeStep has something to do. l.mu is held.
func (l *Log) hasWork() bool {
	switch {
	case len(l.work) > 0:
		return l.failed != nil || !l.parked || l.retries != l.tried || l.closed && l.full != nil
	case len(l.queue) > 0:
		return l.urgent || l.flush || l.lazyBytes >= maxLazyBytes || l.closed
	}
	return false
}

// finish writes everything that is queued, for Close with Options.Manual.
func (l *Log) finish() {
	for {
		l.mu.Lock()
		ready, left := l.hasWork(), len(l.work)+len(l.queue) > 0
		l.mu.Unlock()
		switch {
		case ready:
			l.writeStep()
		case left:
			l.keepStep() // makes the spare that the writer needs, or finds the disk full
		default:
			return
		}
	}
}

// writeStep writes, syncs and completes one round. It first takes what is queued, unless it
// still has something. It never waits: without space, the work is kept for later. It reports
// whether it did anything.
func (l *Log) writeStep() bool {
	if len(l.work) == 0 {
		l.take()
	}
	n, err := l.writeRound(l.work)
	switch {
	case errors.Is(err, errParked):
		return false
	case err != nil:
		l.abandon(l.work, err)
		n = len(l.work)
	}
	l.work = l.work[n:]
	return n > 0
}

// take moves the queue to work.
func (l *Log) take() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.work = l.queue
	clear(l.taken)
	l.queue, l.taken = l.taken[:0], l.work
	if l.lazyBytes > 0 && l.lazyTimer != nil {
		l.lazyTimer.Stop()
	}
	l.urgent, l.flush, l.lazyBytes = false, false, 0
}

// delay starts the timer for batches without sync. l.mu is held.
func (l *Log) delay() {
	if l.lazyTimer != nil {
		l.lazyTimer.Reset(lazyDelay)
		return
	}
	l.lazyDue = l.now() + lazyDelay
	l.options.Manual.wake()
}

// wakeWriter makes the writer check for work.
func (l *Log) wakeWriter() {
	l.wake.Broadcast()
	l.options.Manual.wake()
}

// layout says where the batches of one round are written.
type layout struct {
	batches    int // how many of the batches in work belong to the round
	start, end int64
	roll       bool // the segment is sealed after them
}

// writeRound writes and syncs the first batches of work and calls their done functions. A
// round never spans two segments, so a frame in a segment proves that the segment before it
// was synced completely.
func (l *Log) writeRound(work []*Batch) (n int, err error) {
	if err := l.Err(); err != nil {
		return 0, err
	}
	if l.gaveUp {
		return 0, errClosedFull
	}
	if l.held.batches == 0 {
		if err := l.makeRoom(int64(work[0].Size())); err != nil {
			return 0, err
		}
		l.held = l.layOut(work)
	}
	seg, lay := l.active, l.held
	round := work[:lay.batches]
	if lay.end > lay.start || lay.roll {
		if lay.end, err = l.putWhenRoom(seg, round, lay.start, lay.end, lay.roll); err != nil {
			return 0, err
		}
	}
	l.held = layout{}
	l.complete(seg, round, lay.end)
	if lay.roll {
		l.advance()
	}
	if l.shrunk {
		l.shrunk = false
		l.noteShrunk()
	}
	return lay.batches, nil
}

// layOut admits the batches of one round and assigns their places.
func (l *Log) layOut(work []*Batch) layout {
	l.round = max(l.round, l.leastRound.Load())
	seg := l.active
	lay := layout{start: seg.end, end: seg.end}
	for _, b := range work {
		size := int64(b.Size())
		if lay.batches > 0 && lay.end-lay.start+size > maxRoundBytes {
			break
		}
		if size > seg.size-lay.end-frameBytes {
			lay.roll = l.hasSpare()
			break
		}
		lay.batches++
		if b.outcome = l.admit(b); b.outcome != nil || size == 0 {
			b.at = 0
			continue
		}
		f := frame{payload: uint32(size - frameBytes), generation: seg.generation, round: l.round, start: uint32(lay.start), sum: b.sum}
		f.put(b.frame())
		b.at = lay.end
		lay.end += size
	}
	if seg.number <= l.spoiled.Load() || l.erases(seg) && !l.wantsSpare() {
		lay.roll = l.hasSpare()
	}
	return lay
}

// putWhenRoom calls put, and waits for space if the disk is full: a copy-on-write file system
// needs space even to overwrite a file. The next attempt overwrites what a failed write left.
// Any other failure, and any failed sync, fails the log, because nobody knows what was written.
func (l *Log) putWhenRoom(seg *segment, round []*Batch, start, pos int64, seal bool) (end int64, err error) {
	attempt := func() bool {
		end, err = l.put(seg, round, start, pos, seal)
		var refused *writeError
		if l.noRoom = errors.As(err, &refused) && isExhausted(err); !l.noRoom {
			return true
		}
		l.mu.Lock()
		l.setFull(err)
		l.mu.Unlock()
		l.wakeKeeper() // it looks for space, and then ends the full state
		return false
	}
	if l.noRoom || !attempt() {
		if waits := l.await(attempt); waits != nil {
			return 0, waits
		}
	}
	if err != nil {
		return 0, l.fail(err)
	}
	return end, nil
}

// writeError is the error of a write, as opposed to a sync.
type writeError struct{ error }

func (e *writeError) Unwrap() error { return e.error }

// put writes the frames of a round, and the seal if it ends the segment, and syncs.
func (l *Log) put(seg *segment, round []*Batch, start, pos int64, seal bool) (int64, error) {
	began := max(l.now(), 1)
	l.ioStart.Store(int64(began))
	defer l.ioStart.Store(0)

	var last *frame
	if seal {
		last = &frame{seal: true, generation: seg.generation, round: l.round, start: uint32(start)}
		pos += frameBytes
	}
	l.collect(round, last)
	err := writePieces(seg.file, l.pieces, start, seg.size)
	clear(l.pieces)
	l.pieces = l.pieces[:0]
	if err != nil {
		return 0, &writeError{err}
	}
	if err := seg.file.Sync(); err != nil {
		return 0, err
	}
	l.synced.Store(l.round)
	l.round++
	l.counters.rounds.Add(1)
	l.counters.busy.Add(int64(max(l.now()-began, 0))) // a coarse clock may still be at 0
	l.counters.bytes.Add(uint64(pos - start))
	return pos, nil
}

// collect lists the pieces of a round. It copies small chunks together, so that there are few
// pieces.
func (l *Log) collect(round []*Batch, seal *frame) {
	l.scratch = l.scratch[:0]
	run := 0 // where in scratch the present piece begins
	end := func() {
		if run < len(l.scratch) {
			l.pieces = append(l.pieces, l.scratch[run:])
			run = len(l.scratch)
		}
	}
	for _, b := range round {
		if b.at == 0 {
			continue
		}
		for i := range len(b.full) + 1 {
			if chunk := b.chunk(i); len(chunk) >= gatherBytes {
				end()
				l.pieces = append(l.pieces, chunk)
			} else {
				l.scratch = append(l.scratch, chunk...)
			}
		}
	}
	if seal != nil {
		var b [frameBytes]byte
		seal.put(b[:])
		l.scratch = append(l.scratch, b[:]...)
	}
	end()
	if cap(l.scratch) > maxRoundBytes/4 {
		l.scratch = nil // the pieces still hold it
	}
}

// complete updates the index and calls the done functions.
func (l *Log) complete(seg *segment, round []*Batch, end int64) {
	var bytes int64
	l.applied.Lock()
	for _, b := range round {
		bytes += int64(b.Size())
		if b.at == 0 {
			continue
		}
		l.options.Manual.tell(b)
		l.applied.at.advance(seg.number, b.at, l.Synced(), b.frame())
		l.applied.records += uint64(len(b.records))
		for i := range b.records {
			q := &b.records[i]
			l.members.apply(q.ml, q, place{segment: seg, off: uint32(b.at) + q.off, size: q.size})
			if q.state.Mark.Set && !l.hasMarks.Load() {
				l.hasMarks.Store(true)
				l.wakeKeeper()
			}
		}
	}
	l.applied.Unlock()
	l.mu.Lock()
	seg.end = end
	l.queuedBytes -= bytes
	l.mu.Unlock()
	for _, b := range round {
		if b.done != nil {
			b.done(b.outcome)
		}
		b.Discard()
	}
}

// abandon ends batches that were not written.
func (l *Log) abandon(work []*Batch, err error) {
	var bytes int64
	for _, b := range work {
		bytes += int64(b.Size())
	}
	l.mu.Lock()
	l.queuedBytes -= bytes
	l.mu.Unlock()
	for _, b := range work {
		if b.done != nil {
			b.done(err)
		}
		b.Discard()
	}
}

// fail makes the log refuse everything from now on. A second sync could succeed although the
// failed write never reached the disk.
func (l *Log) fail(cause error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failLocked(cause)
}

func (l *Log) failLocked(cause error) error {
	l.failed = fmt.Errorf("%w: %s: %w; check the disk, then start anew", ErrFailed, l.path(segmentName(l.active.number)), cause)
	l.urgent = true // so that batches without sync get the error now
	return l.failed
}

// makeRoom makes sure that a frame of the given size fits into the active segment.
func (l *Log) makeRoom(size int64) error {
	if size <= l.active.room() {
		return nil
	}
	if l.active.end > dataStart {
		if err := l.await(l.hasSpare); err != nil {
			return err
		}
		pos, err := l.putWhenRoom(l.active, nil, l.active.end, l.active.end, true)
		if err != nil {
			return err
		}
		l.complete(l.active, nil, pos)
		l.advance()
	}
	// The active segment is empty now. Enlarge it for a batch that is larger than a segment.
	if size <= l.active.room() {
		return nil
	}
	var failed error
	err := l.await(func() bool {
		want := (dataStart + size + frameBytes + dataStart - 1) / dataStart * dataStart
		failed = l.active.file.Allocate(want)
		l.mu.Lock()
		defer l.mu.Unlock()
		if failed == nil {
			l.active.size = want
			return true
		}
		if isExhausted(failed) {
			l.setFull(failed)
		}
		return false
	})
	if failed != nil && !isExhausted(failed) {
		return l.fail(failed)
	}
	if failed != nil && errors.Is(err, ErrClosed) {
		return fmt.Errorf("%w: %w", err, failed)
	}
	return err
}

// await calls ready to find out whether there is space. If there is none it returns errParked,
// and the writer tries again after each attempt of the keeper to find some.
func (l *Log) await(ready func() bool) error {
	l.mu.Lock()
	l.tried = l.retries
	l.mu.Unlock()
	ok := ready()
	l.mu.Lock()
	end := !ok && l.closed && l.full != nil // nobody will look for space again
	l.parked = !ok && !end
	l.mu.Unlock()
	switch {
	case ok:
		return nil
	case end:
		l.gaveUp = true
		return errClosedFull
	}
	l.wakeKeeper()
	return errParked
}

func (l *Log) hasSpare() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.spares) > 0
}

// advance makes the next spare segment the active one.
func (l *Log) advance() {
	l.mu.Lock()
	l.active = l.spares[0]
	l.spares = append(l.spares[:0], l.spares[1:]...)
	l.segments = append(l.segments, l.active)
	l.members.setSegments(slices.Clone(l.segments))
	l.mu.Unlock()
	l.wakeKeeper()
}
