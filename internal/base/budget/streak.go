package budget

import "time"

// listedAfter is how long a kind of work must have been running before a Report lists it.
const listedAfter = 2 * time.Second

// A streak is the time in which one kind of work has been running or waiting for the budget, with only brief pauses.
type streak struct {
	since, until int64
	open         int // pieces that have begun and not ended
}

func (s *streak) goesOn(now int64) bool {
	return s.open > 0 || s.until != 0 && now < s.until+int64(activeFor)
}

func (s *streak) extend(from, to int64) {
	if !s.goesOn(from) {
		s.since = from
	}
	s.until = max(s.until, to)
}

func (s *streak) isListed(now int64) bool {
	end := min(now, s.until)
	if s.open > 0 {
		end = now
	}
	return s.goesOn(now) && end-s.since >= int64(listedAfter)
}
