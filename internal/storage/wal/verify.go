package wal

import (
	"errors"
	"fmt"
)

// Verify reads all that the next Open may read. That includes records that nobody needs any more: damage in one of them
// would cost the whole log then. If it finds damage, it returns ErrCorrupt, and the log frees that segment and all
// older ones in the background. A damaged entry that is still needed delays this, see Heaviest.
//
// read is called after each portion, and its error ends Verify. Calls must not overlap.
func (l *Log) Verify(read func(bytes int) error) error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return ErrClosed
	}
	first, last := l.segments[0].number, l.segments[len(l.segments)-1].number
	l.mu.Unlock()
	for number := last; number >= first; number-- { // older ones go with a damaged one
		err := l.verifySegment(number, read)
		if errors.Is(err, ErrCorrupt) {
			l.spoiled.Store(number)
			l.wakeKeeper()
			_ = l.emptyRound(nil)
			return withRemedy(err, remedyScrub)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// verifySegment reads a segment up to its seal, or the active one up to its end. One that was freed meanwhile is no error.
func (l *Log) verifySegment(number uint64, read func(bytes int) error) error {
	l.mu.Lock()
	if number < l.segments[0].number {
		l.mu.Unlock()
		return nil
	}
	seg := l.segments[number-l.segments[0].number]
	end, active := seg.end, seg == l.segments[len(l.segments)-1]
	seg.refs.Add(1)
	l.mu.Unlock()
	defer l.release(seg)

	s, err := scanSegment(l.dir, seg.file, number, l.id, nil)
	if err != nil {
		return err
	}
	told := s.off
	for !s.sealed && (!active || s.off < end) {
		if _, _, _, err := s.next(); err != nil {
			return fmt.Errorf("wal: read %s at %d: %w", l.path(segmentName(number)), s.off, err)
		}
		if s.bad != "" {
			return corrupt(l.dir, number, s.off, "%s", s.bad)
		}
		if s.off-told >= windowBytes {
			if err := read(int(s.off - told)); err != nil {
				return err
			}
			told = s.off
		}
	}
	return read(int(s.off - told))
}
