package main

import (
	"sync/atomic"
	"time"
)

const (
	// afterBurst is how long the base rate goes on after a burst, and burstStep the resolution of the time to recover.
	afterBurst = 4 * time.Second
	burstStep  = 250 * time.Millisecond
)

// A burst is the measured time of a load with a base rate. It finds out how soon latency is back to normal afterwards.
type burst struct {
	begin, end time.Time
	before     latencySum // of the second before it, without its last quarter
	after      [afterBurst / burstStep]latencySum
}

// latencySum has the calls that were due in some time.
type latencySum struct{ answered, failed, nanos atomic.Int64 }

func (s *latencySum) mean() float64 { return float64(s.nanos.Load()) / float64(s.answered.Load()) }

func (b *burst) has(t time.Time) bool { return !t.Before(b.begin) && t.Before(b.end) }

// observe counts a call. b may be nil.
func (b *burst) observe(due, ended time.Time, err error) {
	if b == nil || b.has(due) {
		return
	}
	var sum *latencySum
	switch early, late := b.begin.Sub(due), due.Sub(b.end); {
	case early > burstStep && early <= time.Second:
		sum = &b.before
	case late >= 0 && late < afterBurst:
		sum = &b.after[late/burstStep]
	default:
		return
	}
	if err != nil {
		sum.failed.Add(1)
		return
	}
	sum.answered.Add(1)
	sum.nanos.Add(int64(ended.Sub(due)))
}

// recovery returns the seconds after the burst from which, for half a second, no call has failed and the mean latency was at most twice that
// before the burst. If that has not happened, it returns afterBurst.
func (b *burst) recovery() float64 {
	normal := func(s *latencySum) bool { return s.failed.Load() == 0 && s.mean() <= 2*max(b.before.mean(), 1e6) }
	for i := range len(b.after) - 1 {
		if normal(&b.after[i]) && normal(&b.after[i+1]) {
			return float64(i) * burstStep.Seconds()
		}
	}
	return afterBurst.Seconds()
}
