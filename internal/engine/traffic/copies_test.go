package traffic

import (
	"bytes"
	"io"
	"testing"
)

func TestHazard282_ACopyThatStallsOrRepeatsMakesNoProgress(t *testing.T) {
	var c Copies
	var now int64
	state := make([]byte, 2*largeCopy)
	for number := 1; number <= maxAttempts+1; number++ {
		r := c.Follow(Copy{1, 2}, bytes.NewReader(state), func() int64 { return now })
		for _, step := range []struct {
			after, read int64
			busy        bool
		}{{1, 1000, false}, {1, largeCopy, true}, {50, 0, false}, {50, largeCopy, true}, {100, 0, true}, {1, 0, false}} {
			now += step.after
			_, _ = io.CopyN(io.Discard, r, step.read) // the last read meets the end
			if busy := len(c.Since(now)) == 1; busy != (step.busy && number <= maxAttempts) {
				t.Errorf("attempt %d, step %+v: progress is %v", number, step, busy)
			}
		}
	}
}
