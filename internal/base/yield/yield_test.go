package yield

import (
	"slices"
	"testing"
	"time"
)

// A machine gives turns that take a fixed time and add a fixed number of items to the batch.
type machine struct {
	turns Turns
	now   time.Time
}

// give returns the number of turns that one batch gives.
func (m *machine) give(takes time.Duration, adds int) (given int) {
	m.turns.give(
		func() int { return 100 + given*adds },
		func() time.Time { return m.now },
		func() { given, m.now = given+1, m.now.Add(takes) },
	)
	return given
}

func TestTurnsGoOnWhileTheBatchGrows(t *testing.T) {
	for _, c := range []struct {
		name       string
		takes      time.Duration
		adds, want int
	}{
		{"idle CPU", 0, 0, unusedTurns},
		{"idle CPU and callers on other CPUs", 0, 1, unusedTurns},
		{"busy with other work", time.Millisecond, 0, 4},
		{"busy with callers", time.Millisecond, 1, 10},
		{"one long turn", longest, 1, 1},
	} {
		m := machine{now: time.Unix(1, 0)}
		given := m.give(c.takes, c.adds)
		if given != c.want {
			t.Errorf("%s: %d turns, want %d", c.name, given, c.want)
		}
	}
}

func TestTurnsPauseWhileTheyAddNextToNothing(t *testing.T) {
	type step struct {
		wait, takes time.Duration
		adds, want  int
	}
	const slice = 3 * time.Millisecond
	m := machine{now: time.Unix(1, 0)}
	for i, step := range slices.Concat(
		slices.Repeat([]step{{0, longest, 3, 1}}, 2*wastedWaits), // a saturated node needs large batches most
		slices.Repeat([]step{{0, longest, 1, 1}}, wastedWaits-1),
		[]step{{0, 0, 0, unusedTurns}}, // a quick wait forgets the wasted ones
		slices.Repeat([]step{{0, slice, 0, 2}}, wastedWaits),
		[]step{
			{pause - 1, 0, 0, 0},
			{1, longest, 0, 1}, // one more wasted wait is enough for the next pause
			{0, 0, 0, 0},
			{pause, 0, 0, unusedTurns},
		},
	) {
		m.now = m.now.Add(step.wait)
		given := m.give(step.takes, step.adds)
		if given != step.want {
			t.Fatalf("step %d gives %d turns, want %d", i, given, step.want)
		}
	}
}
