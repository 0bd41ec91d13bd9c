package timers

import (
	"math"
	"time"
)

// Recurring returns a timer that fires at first, and then with a period, which must be positive.
func Recurring(operation, key string, first time.Time, every time.Duration, command []byte) *Timer {
	// Truncate also works for a time that At cannot hold.
	offset := func(t time.Time) time.Duration { return t.Sub(t.Truncate(every)) }
	phase := offset(first) - offset(time.Unix(0, 0))
	if phase < 0 {
		phase += every
	}
	return &Timer{At: Time(first), Operation: operation, Key: key, Command: command, Every: int64(every), Phase: int64(phase)}
}

// Following returns the timer that replaces t when it fires, nil unless it recurs. It skips all times up to now.
func (t *Timer) Following(now int64) *Timer {
	if t.Every == 0 {
		return nil
	}
	wait := t.Phase - now%t.Every
	if wait <= 0 {
		wait += t.Every
	}
	next := *t
	next.At, next.Failures, next.Refusals = now+min(wait, math.MaxInt64-now), 0, 0
	next.Failure = nil
	return &next
}
