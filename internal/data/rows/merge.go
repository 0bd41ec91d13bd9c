package rows

import (
	"bytes"
	"slices"
)

// A table that is used as a queue is read where its rows were just deleted. So that each read does not pass all of these again, a space remembers
// a few gaps: ranges that have no rows.
const (
	maxGaps    = 16
	minGapRows = 16
)

// merge yields the rows of a space that inherits.
func (s *keySpace) merge(below Source, space string, whole Range, yield func(key, value []byte) bool) {
	r, found, deleted := s.skipGaps(whole), false, 0
	if r.Empty() {
		return
	}
	emit := func(key, value []byte) bool {
		if value == nil {
			deleted++
			return true
		}
		if !found && deleted >= minGapRows {
			s.addGap(whole.until(key))
		}
		found = true
		return yield(key, value)
	}
	own, more := s.first(r)
	emitOwn := func() bool {
		at := own
		own, more = s.first(r.Rest(at.key))
		return emit(slices.Clip(at.key), at.value())
	}
	for key, value := range below.Scan(space, r) {
		hidden := false
		for more && !hidden && !r.precedes(key, own.key) {
			if hidden = bytes.Equal(key, own.key); !emitOwn() {
				return
			}
		}
		if !hidden && !emit(key, value) {
			return
		}
	}
	for more {
		if !emitOwn() {
			return
		}
	}
	if !found && deleted >= minGapRows {
		s.addGap(whole)
	}
}

func (s *keySpace) first(r Range) (first row, found bool) {
	s.each(r, func(at row) bool {
		first, found = at, true
		return false
	})
	return first, found
}

func (s *keySpace) knownGaps() []Range {
	if gaps := s.gaps.Load(); gaps != nil {
		return *gaps
	}
	return nil
}

// skipGaps leaves out those with which a range begins.
func (s *keySpace) skipGaps(r Range) Range {
	for _, gap := range s.knownGaps() {
		switch {
		case r.Reverse && (gap.High == nil || r.High != nil && bytes.Compare(r.High, gap.High) <= 0):
			r = r.Before(append([]byte{}, gap.Low...))
		case r.Reverse || !gap.contains(r.Low):
		case gap.High == nil:
			return r.Before([]byte{})
		default:
			r = r.From(gap.High)
		}
	}
	return r
}

// addGap may be called by several readers at once. Then only one gap is kept.
func (s *keySpace) addGap(gap Range) {
	gaps := []Range{{bytes.Clone(gap.Low), bytes.Clone(gap.High), gap.Reverse}}
	for _, older := range s.knownGaps() {
		if len(gaps) < maxGaps && !gap.contains(older.Low) {
			gaps = append(gaps, older)
		}
	}
	s.gaps.Store(&gaps)
}

// endGapsAt is called for each key that gets a row. It keeps the key.
func (s *keySpace) endGapsAt(key []byte) {
	for i, gap := range s.knownGaps() {
		if gap.contains(key) {
			gaps := slices.Clone(s.knownGaps())
			gaps[i] = gap.until(key)
			s.gaps.Store(&gaps)
		}
	}
}
