package wal

import (
	"cmp"
	"fmt"
	"math"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/oserror"
)

// The keeper is the goroutine that manages segments: it prepares spare segments, copies live
// records out of old segments, and recycles old segments. It also saves the index.

// retryFull is how often a full disk is checked for space.
const retryFull = 500 * time.Millisecond

func (l *Log) wakeKeeper() {
	select {
	case l.keeperWake <- struct{}{}:
		l.options.Manual.wake()
	default:
	}
}

// shrinkPause is how long the keeper waits before it reacts to a log that has shrunk. Among many members, one does in
// nearly every round.
const shrinkPause = 20 * time.Millisecond

// noteShrunk tells the keeper that a segment may have become free.
func (l *Log) noteShrunk() {
	if l.options.Manual != nil {
		l.wakeKeeper()
		return
	}
	select {
	case l.shrinks <- struct{}{}:
	default:
	}
}

// keep is the keeper's goroutine.
func (l *Log) keep() {
	defer close(l.keeperDone)
	timer := time.NewTimer(retryFull)
	defer timer.Stop()
	for shrinks := l.shrinks; ; {
		if l.keeperDue != 0 {
			timer.Reset(l.keeperDue - l.now())
		} else {
			timer.Stop()
		}
		select {
		case <-l.stop:
			return
		case <-l.keeperWake:
		case <-timer.C:
		case <-shrinks:
			shrinks, l.keeperDue = nil, min(cmp.Or(l.keeperDue, math.MaxInt64), l.now()+shrinkPause)
			continue
		}
		l.keepStep()
		shrinks = l.shrinks
	}
}

// keepStep does all that is due. It waits only while files are created. It sets keeperDue
// to the time at which it must run again.
func (l *Log) keepStep() {
	l.tidy()
	l.recordMarks()
	now := l.now()
	tick := l.retryAt != 0 && now >= l.retryAt
	if !l.settle(tick) {
		l.retryAt = 0
	} else if tick || l.retryAt == 0 {
		l.retryAt = now + retryFull
	}
	l.measure()
	l.keepIndex()
	l.keeperDue = l.retryAt
	for _, due := range [...]time.Duration{l.retirementDue(), l.indexSaveDue()} {
		if due != 0 && (l.keeperDue == 0 || due < l.keeperDue) {
			l.keeperDue = due
		}
	}
}

// tidy prepares spare segments and frees old ones.
func (l *Log) tidy() {
	// The cheapest spare is an old segment without live entries.
	if l.retiring == nil && l.wantsSpare() && !l.isParked() {
		if s := l.oldestDead(); s != nil {
			l.beginRetiring(s, true)
		}
	}
	if l.retiring != nil {
		l.retireStep()
	}
	l.beginErasure()
	// A parked writer must get a spare even if the retirement will provide one: the
	// retirement itself may wait for the writer.
	for l.wantsSpare() && (!l.retiring.toSpare() || l.isParked()) {
		if err := l.prepare(); err != nil {
			l.noSpare(err)
			l.wakeWriter() // so that Close does not wait for space
			break
		}
	}
	for l.retiring == nil {
		s := l.oldestHeavy()
		if s == nil {
			break
		}
		l.beginRetiring(s, false)
		if !l.retireStep() {
			break
		}
		if l.wantsSpare() {
			l.wakeKeeper()
			break
		}
	}
	l.dropSurplus()
}

// settle clears the full state once there are spares again, and periodically lets a writer
// that waits for space try again. It reports whether the keeper must run again by itself.
func (l *Log) settle(tick bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full != nil && len(l.spares) >= l.options.spareSegments && !l.parked {
		l.full = nil
		l.lacksSpace.Store(false)
		l.logger.Info("disk has space again", "dir", l.dir)
	}
	if tick && l.parked {
		l.retries++
		l.wakeWriter()
	}
	return l.full != nil || l.parked
}

// noSpare handles a failure to create a spare segment. If space or another resource is used
// up for now, the log waits for it. Any other error fails the log.
func (l *Log) noSpare(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isExhausted(err) {
		l.setFull(err)
	} else if l.failed == nil { // also while it closes: a writer may wait for this spare
		l.failLocked(fmt.Errorf("make a spare segment: %w", err))
	}
}

// isExhausted reports whether an error means that a resource is used up for now.
func isExhausted(err error) bool {
	return oserror.Is(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM)
}

// setFull remembers why there is no spare segment, and logs it once. l.mu is held.
func (l *Log) setFull(err error) {
	if l.full == nil && !l.closed {
		l.logger.Warn("no spare segment: refusing to grow until there is space", "dir", l.dir, "err", err)
	}
	l.full = err
	l.lacksSpace.Store(true)
	atomics.Store(&l.erasure, nil)
}

func (l *Log) isParked() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parked
}

func (l *Log) wantsSpare() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.spares) < l.options.spareSegments && (!l.closed || l.parked) && l.failed == nil
}

// prepare adds one spare segment, a recycled one if possible.
func (l *Log) prepare() error {
	s, err := l.recycle()
	if s == nil && err == nil {
		err = l.mayGrow()
	}
	if s == nil && err == nil {
		s, err = l.createSegment(l.nextNumber, l.options.SegmentBytes)
	}
	if err != nil {
		return err
	}
	l.nextNumber++
	l.mu.Lock()
	l.spares = append(l.spares, s)
	l.retries++
	l.parked = false // the writer sets it again if it waits for something else
	l.mu.Unlock()
	l.wakeWriter()
	return nil
}

func (l *Log) recycle() (*segment, error) {
	for {
		l.mu.Lock()
		n := len(l.free)
		if n == 0 {
			l.mu.Unlock()
			return nil, nil
		}
		old := l.free[n-1]
		l.free = l.free[:n-1]
		l.mu.Unlock()
		if old.size != l.options.SegmentBytes || l.erases(old) {
			l.discard(old)
			continue
		}
		s, err := l.recycleSegment(old, l.nextNumber)
		if err != nil {
			l.discard(old)
			return nil, err
		}
		l.counters.recycled.Add(1)
		return s, nil
	}
}

// discard removes a segment that is no longer needed. If that fails, the next Open finds the
// file below the checkpoint.
func (l *Log) discard(s *segment) {
	s.file.Close()
	if err := l.fs.Remove(l.path(segmentName(s.number))); err != nil {
		l.logger.Warn("cannot remove a segment that is no longer needed", "segment", l.path(segmentName(s.number)), "err", err)
	}
}

// dropSurplus removes free segments that are not likely to be used again. While many groups are busy, the length of the
// log goes up and down with their snapshots. So it keeps one free segment for every two in use: to write a new one costs
// as much as to fill it. If the volume is short of space, it keeps only one.
func (l *Log) dropSurplus() {
	short := l.mayGrow() != nil
	for {
		l.mu.Lock()
		keep := max(1, len(l.segments)/2)
		if short {
			keep = 1
		}
		var victim *segment
		for i, s := range l.free {
			if s.size != l.options.SegmentBytes || len(l.free) > keep || l.erases(s) {
				victim = s
				l.free = append(l.free[:i], l.free[i+1:]...)
				break
			}
		}
		l.mu.Unlock()
		if victim == nil {
			return
		}
		l.discard(victim)
	}
}

// reclaim takes a segment that was released by the log and all readers.
func (l *Log) reclaim(s *segment) {
	l.mu.Lock()
	closed := l.closed
	if !closed {
		l.free = append(l.free, s)
	}
	l.mu.Unlock()
	if closed {
		s.file.Close()
		return
	}
	l.wakeKeeper()
}

// metaBytes is the approximate size of a copy of a member's state.
const metaBytes = 48

// oldestDead returns the oldest segment if it has no live entries.
func (l *Log) oldestDead() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segments) < 2 || l.failed != nil || l.closed || len(l.free) > 0 {
		return nil
	}
	if s := l.segments[0]; s.live.Load() <= 0 {
		return s
	}
	return nil
}

// oldestHeavy returns the oldest segment if the log is too large for its live data, or damaged. On
// average, less than half of a segment is then copied to free a whole one.
func (l *Log) oldestHeavy() *segment {
	members := int64(l.members.len())
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segments) < 2 || l.failed != nil || l.closed || l.parked {
		return nil
	}
	var total int64
	live := members * metaBytes
	for _, s := range l.segments {
		total += s.size
		live += s.live.Load()
	}
	oldest := l.segments[0]
	if l.full != nil {
		// Copying uses up the reserve. Never let it take more than half of the room in the active segment.
		if room := l.segments[len(l.segments)-1].room(); oldest.live.Load()+members*metaBytes > room/2 {
			return nil
		}
		if oldest.live.Load() <= oldest.size/4 {
			return oldest
		}
	}
	if l.erases(oldest) && !l.erases(l.segments[len(l.segments)-1]) {
		return oldest
	}
	if total > 2*live+3*l.options.SegmentBytes || oldest.number <= l.spoiled.Load() {
		return oldest
	}
	return nil
}
