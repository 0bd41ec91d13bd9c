package liveness

import (
	"testing"
	"time"
)

func TestALearnerChecksItsClockWithoutAnAgreedTime(t *testing.T) {
	const right = int64(1000 * time.Hour)
	var c Clock
	now := int64(1)
	c.FollowAgreed(now, now+right, &Round{agreed: []int64{right}}, 10)
	for _, off := range []time.Duration{time.Hour, 0} {
		for range 2 {
			now += int64(wrongClockDelay)
			c.FollowAgreed(now, now+right+int64(off), &Round{Clocks: []int64{right}}, 10)
		}
		if c.Wrong() != off || c.Ahead() != right {
			t.Errorf("a clock that is off by %v is reported as %v, and moves the time by %d", off, c.Wrong(), c.Ahead()-right)
		}
	}
}
