package budget

import "time"

// An Overload says how long calls wait on a node that has been overloaded for about 30 s. A field is 0 unless its delay
// has lasted that long.
type Overload struct {
	Wait time.Duration // for their event loops, which means for a CPU
	Sync time.Duration // for a sync of the log
}

const (
	// overloadWait and overloadSync are far above the delays at which background work gives way.
	overloadWait = 50 * time.Millisecond
	overloadSync = 100 * time.Millisecond

	// A sample with a long delay adds 1 to the score, and any other sample takes away relief. So the score rises only
	// while four in five samples are bad. It may exceed overloadScore by slack, so that a report does not flicker.
	overloadScore = 150
	relief        = 4
	slack         = 10 * relief

	// longestSpan keeps a single pause of the process from counting as an overload.
	longestSpan = 5 * time.Second
)

// A strain tells a lasting delay from a brief one.
type strain struct {
	score int
	delay time.Duration // the last long one
	// A delay is measured when it ends, so the samples between two long ones have none. They count as bad for this long.
	spans time.Duration
}

// observe takes a delay of 0 if none has ended since the last sample.
func (s *strain) observe(delay, limit time.Duration) {
	switch {
	case delay > limit:
		s.delay, s.spans = delay, min(2*delay, longestSpan)
	case delay == 0 && s.spans > 0:
		s.spans -= sampleEvery
	default:
		s.score, s.spans = max(s.score-relief, 0), 0
		return
	}
	s.score = min(s.score+1, overloadScore+slack)
}

// lasting returns the delay if it has lasted, and otherwise 0.
func (s *strain) lasting() time.Duration {
	if s.score < overloadScore {
		return 0
	}
	return s.delay
}
