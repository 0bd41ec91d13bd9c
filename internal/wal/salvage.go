package wal

import (
	"fmt"
	"slices"
)

// salvage is called when the log cannot be read from the checkpoint on. The checkpoint may be older or newer than the segments, if one
// of them was put back from a copy. Segments are freed in order, and a free one is a valid part of the log until it is recycled. So
// salvage reads all segments that follow each other up to the newest one. It returns cause if that does not help.
func (l *Log) salvage(cp checkpoint, numbers []uint64, cause error) (r *recovery, first int, err error) {
	if l.options.OnMismatch == nil || len(numbers) == 0 {
		return nil, 0, cause
	}
	first = len(numbers) - 1
	for first > 0 && numbers[first-1] == numbers[first]-1 {
		first--
	}
	if numbers[first] == cp.first {
		return nil, 0, cause
	}
	for _, s := range slices.Concat(l.segments, l.spares) {
		s.file.Close() // not by release, which would offer it for recycling
	}
	l.members.init()
	cp.first = numbers[first]
	if r, err = l.read(cp, numbers[first:]); err != nil {
		return nil, 0, cause
	}
	if err := l.options.OnMismatch(); err != nil {
		return nil, 0, err
	}
	if err := l.options.Checkpoints.SaveCheckpoint(cp.append(nil)); err != nil {
		return nil, 0, fmt.Errorf("wal: save checkpoint of %s: %w", l.dir, err)
	}
	return r, first, nil
}

// SkipTo makes Synced at least n after the next write. It is for a log that was set back, so that no value of Synced stands for two
// different logs.
func (l *Log) SkipTo(n uint64) { l.leastRound.Store(n) }
