package wal

import (
	"errors"
	"math"
	"slices"
	"time"
)

const (
	// copyBytes is the size of a portion: the copies that are submitted together.
	copyBytes = 64 << 10
	// copyPause is the time between two portions. It limits copying to 32 MiB/s, so
	// that callers can use the disk.
	copyPause = 2 * time.Millisecond
	// copyPasses is how many more passes a retirement makes after the first. If a member
	// changes while its records are copied, the next pass copies them again. If records
	// still remain after the last pass, the keeper starts over later.
	copyPasses = 4
)

// retirement frees the oldest segment. Its live records are copied to the end of the log,
// and the checkpoint moves past it once they are durable. Only then may the file be reused. A
// copy is as valid as its original, so a crash at any point is harmless. The keeper continues
// whenever the writer has written a portion.
type retirement struct {
	segment  *segment
	spare    bool // the segment will be the next spare
	pass     int
	found    int        // members that had live records in the segment when the pass began
	members  []Member   // those of them that were not visited yet
	owner    *memberLog // of extents and rest. The retirement uses it, so that version stays valid
	version  uint32     // of owner's log when extents were read from it
	extents  []extent   // to be read and copied after rest
	rest     []Entry    // read and not yet copied
	batch    *Batch
	resumeAt time.Duration // when the next portion may be submitted, 0 at once

	inFlight bool // the writer has a portion; Log.mu protects inFlight and outcome
	outcome  error
}

// toSpare reports whether there is a retirement that provides the next spare segment.
func (r *retirement) toSpare() bool { return r != nil && r.spare }

// retirementDue returns when the retirement must continue after a pause. It returns 0 if
// there is no retirement, or if it waits for the writer, which then wakes the keeper.
func (l *Log) retirementDue() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retiring == nil || l.retiring.inFlight {
		return 0
	}
	return l.retiring.resumeAt
}

func (l *Log) beginRetiring(s *segment, spare bool) {
	l.retiring = &retirement{segment: s, spare: spare, batch: l.NewBatch()}
	l.retiring.collect(l)
}

// retireStep continues the retirement until it must wait, succeeds or fails, and reports
// whether the segment is free.
func (l *Log) retireStep() (freed bool) {
	r := l.retiring
	for {
		l.mu.Lock()
		inFlight, err := r.inFlight, r.outcome
		l.mu.Unlock()
		if inFlight {
			return false
		}
		if r.resumeAt != 0 && l.now() < r.resumeAt {
			return false
		}
		r.resumeAt = 0
		if err == nil {
			err = r.fill(l)
		}
		if err == nil && r.batch.Size() > 0 {
			if err = r.send(l); err == nil {
				continue
			}
		}
		switch {
		case err != nil:
			if errors.Is(err, ErrCorrupt) {
				l.mu.Lock()
				l.damaged = new(r.owner.member)
				l.mu.Unlock()
			}
			if !errors.Is(err, ErrClosed) && !errors.Is(err, ErrFailed) && l.stuck != r.segment.number {
				l.stuck = r.segment.number // logged once
				l.logger.Error("cannot copy the needed records out of an old segment; it stays", "segment", l.path(segmentName(r.segment.number)), "err", err)
			}
		case r.found == 0:
			freed = l.passOver(r.segment)
		case r.pass < copyPasses:
			r.pass++
			r.collect(l)
			continue
		}
		r.batch.Discard()
		r.setOwner(l, nil)
		l.retiring = nil
		return freed
	}
}

// passOver moves the checkpoint past the oldest segment and releases it.
func (l *Log) passOver(s *segment) bool {
	if err := l.dropIndexUpTo(s.number); err != nil {
		l.logger.Warn("cannot remove an outdated index of the log", "dir", l.dir, "err", err)
	}
	if err := l.saveCheckpoint(s.number + 1); err != nil {
		l.logger.Warn("cannot save the checkpoint of the log; an old segment stays", "segment", l.path(segmentName(s.number)), "err", err)
		return false
	}
	l.mu.Lock()
	l.segments = append(l.segments[:0], l.segments[1:]...)
	l.members.setSegments(slices.Clone(l.segments))
	l.damaged = nil
	l.mu.Unlock()
	l.release(s)
	return true
}

// collect starts a pass: it finds the members with live records in the segment.
func (r *retirement) collect(l *Log) {
	r.members = l.members.needing(uint32(r.segment.number))
	r.found = len(r.members)
	slices.SortFunc(r.members, Member.Compare)
}

// setOwner ends the use of the former owner, and takes over that of ml.
func (r *retirement) setOwner(l *Log, ml *memberLog) {
	if r.owner != nil {
		l.members.unuse(r.owner)
	}
	r.owner = ml
}

// fill adds copies to the batch, until it has the size of a portion or the pass is complete.
func (r *retirement) fill(l *Log) error {
	for r.batch.Size() < copyBytes {
		switch {
		case len(r.rest) > 0:
			n, bytes := 0, 0
			for n < len(r.rest) && (n == 0 || bytes < copyBytes) {
				bytes += len(r.rest[n].Data)
				n++
			}
			r.batch.move(r.owner, r.rest[:n], r.version)
			r.rest = r.rest[n:]
		case len(r.extents) > 0:
			e := &r.extents[0]
			rest, err := l.readExtent(nil, r.owner.member, e, e.first, e.end(), &budget{bytes: math.MaxUint64})
			if err != nil {
				return err
			}
			r.rest, r.extents = rest, r.extents[1:]
		case len(r.members) > 0:
			r.setOwner(l, l.members.use(r.members[0]))
			r.look(r.owner)
			r.members = r.members[1:]
		default:
			return nil
		}
	}
	return nil
}

// look copies a member's state and lists its entries that must be copied.
func (r *retirement) look(ml *memberLog) {
	ml.mu.Lock()
	meta := ml.oldestMetaSegment() <= uint32(r.segment.number)
	state, base, baseTerm, metas := ml.state, ml.base, ml.baseTerm, ml.metas
	r.version, r.extents = ml.cuts, nil
	for _, e := range ml.extents {
		if e.segment == r.segment {
			r.extents = append(r.extents, e)
		}
	}
	ml.mu.Unlock()
	if meta {
		r.batch.meta(ml, state, base, baseTerm, metas)
	}
}

// send submits the batch. The keeper is woken when it is durable.
func (r *retirement) send(l *Log) error {
	b, size := r.batch, r.batch.Size()
	l.mu.Lock()
	r.inFlight = true
	l.mu.Unlock()
	err := l.submit(b, true, func(err error) {
		if err == nil {
			l.counters.copied.Add(uint64(size))
		}
		l.mu.Lock()
		r.inFlight, r.outcome = false, err
		l.mu.Unlock()
		l.wakeKeeper()
	}, false)
	if err != nil {
		l.mu.Lock()
		r.inFlight = false
		l.mu.Unlock()
		return err
	}
	r.batch = l.NewBatch()
	if size >= copyBytes {
		r.resumeAt = l.now() + copyPause
	}
	return nil
}
