package rsm

import (
	"encoding/binary"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// advanceTimer removes a timer that fires, in a state machine or an object. A recurring timer is set for its next time before its command runs. So the
// command can cancel or replace it like any other, and cannot take its room. next is nil unless the timer recurs.
func advanceTimer(to target, t *timers.Timer, now int64) (next *timers.Timer) {
	to.CancelTimer(t.Operation, t.Key)
	if next = t.Following(now); next != nil {
		_ = to.setTimer(next) // it takes the room of t
	}
	return next
}

func (c *command) ScheduleEvery(operation, key string, first time.Time, every time.Duration, command []byte) error {
	return c.setTimer(timers.Recurring(operation, key, first, every, command))
}

func (t *trial) ScheduleEvery(operation, key string, first time.Time, every time.Duration, command []byte) error {
	return t.setTimer(timers.Recurring(operation, key, first, every, command))
}

func (c *command) TimersOf(operation string) []outbox.Timer { return c.state.Timers.Of(operation) }
func (t *trial) TimersOf(operation string) []outbox.Timer   { return t.state.Timers.Of(operation) }

func appendPeriod(dst []byte, t *timers.Timer) []byte {
	if dst = binary.AppendVarint(dst, t.Every); t.Every != 0 {
		dst = binary.AppendVarint(dst, t.Phase)
	}
	return dst
}

func readPeriod(r *reader, t *timers.Timer) {
	if t.Every = r.varint(); t.Every != 0 {
		t.Phase = r.varint()
		r.failed = r.failed || t.Phase < 0 || t.Phase >= t.Every
	}
}
