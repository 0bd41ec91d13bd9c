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
)

// A strain tells a lasting delay from a brief one.
type strain struct {
	score int
	delay time.Duration // of the last sample in which it was long
}

func (s *strain) observe(hadCalls bool, delay, limit time.Duration) {
	if hadCalls && delay > limit {
		s.score, s.delay = min(s.score+1, overloadScore+slack), delay
	} else {
		s.score = max(s.score-relief, 0)
	}
}

// lasting returns the delay if it has lasted, and otherwise 0.
func (s *strain) lasting() time.Duration {
	if s.score < overloadScore {
		return 0
	}
	return s.delay
}
