package yield

import (
	"testing"
	"time"
)

func TestTurnsPauseWhileTheyAreSlow(t *testing.T) {
	var turns Turns
	now := time.Unix(1, 0)
	for i, step := range []struct {
		wait, takes time.Duration
		want        int
	}{
		{0, 0, 2},
		{0, enough, 1},
		{0, slow, 1}, {0, slow, 1}, {0, 0, 2}, // a quick turn forgets the slow ones
		{0, slow, 1}, {0, slow, 1}, {0, slow, 1},
		{pause - 1, 0, 0},
		{1, slow, 1}, // one more slow turn is enough for the next pause
		{0, 0, 0},
		{pause, 0, 2},
	} {
		now = now.Add(step.wait)
		given := 0
		turns.give(func() time.Time { return now }, func() { given, now = given+1, now.Add(step.takes) })
		if given != step.want {
			t.Fatalf("step %d gives %d turns, want %d", i, given, step.want)
		}
	}
}
