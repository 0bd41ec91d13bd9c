package rows

import (
	"bytes"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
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
	own := cursor{space: s, rest: r}
	for key, value := range below.Scan(space, r) {
		hidden := false
		for at, more := own.peek(); more && !hidden && !r.precedes(key, at.key); at, more = own.next() {
			if hidden = bytes.Equal(key, at.key); !emit(slices.Clip(at.key), at.value()) {
				return
			}
		}
		if !hidden && !emit(key, value) {
			return
		}
	}
	for at, more := own.peek(); more; at, more = own.next() {
		if !emit(slices.Clip(at.key), at.value()) {
			return
		}
	}
	if !found && deleted >= minGapRows {
		s.addGap(whole)
	}
}

// A cursor steps through the tree of a space, which can only call a function for each row. It reads a few rows for each search.
type cursor struct {
	space     *keySpace
	rest      Range // what follows the rows that were read
	read      [16]row
	at, count int
	ended     bool
}

// peek returns the present row, or false at the end.
func (c *cursor) peek() (row, bool) {
	if c.at == c.count && !c.ended {
		c.at, c.count, c.ended = 0, 0, true
		c.space.each(c.rest, func(at row) bool {
			c.read[c.count], c.count = at, c.count+1
			return c.count < len(c.read)
		})
		if c.count == len(c.read) {
			c.rest, c.ended = c.rest.Rest(c.read[c.count-1].key), false
		}
	}
	if c.at == c.count {
		return row{}, false
	}
	return c.read[c.at], true
}

func (c *cursor) next() (row, bool) {
	c.at++
	return c.peek()
}

func (s *keySpace) knownGaps() []Range {
	if gaps := atomics.Load(&s.gaps); gaps != nil {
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
		case r.Reverse || !gap.Contains(r.Low):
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
		if len(gaps) < maxGaps && !gap.Contains(older.Low) {
			gaps = append(gaps, older)
		}
	}
	atomics.Store(&s.gaps, &gaps)
}

// endGapsAt is called for each key that gets a row. It keeps the key.
func (s *keySpace) endGapsAt(key []byte) {
	for i, gap := range s.knownGaps() {
		if gap.Contains(key) {
			gaps := slices.Clone(s.knownGaps())
			gaps[i] = gap.until(key)
			atomics.Store(&s.gaps, &gaps)
		}
	}
}
