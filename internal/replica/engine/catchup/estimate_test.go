package catchup

import (
	"testing"
	"time"
)

func TestAnEstimateFollowsTheMeanSpeed(t *testing.T) {
	var e Estimate
	for second, step := range []struct{ left, want int }{
		{0, 0}, {1000, 0}, {900, 9}, {900, 18}, {500, 3},
		{2000, 0}, {1000, 1}, // another node is back
		{0, 0}, {100, 0}, {50, 1},
		{50, 2}, {25, 1}, {80, 0}, {40, 1}, // the last one has not ended
	} {
		e.Observe(step.left, int64(second)*int64(time.Second))
		if got := e.Remaining(); got != time.Duration(step.want)*time.Second {
			t.Errorf("in second %d, %d groups take %s, want %d s", second, step.left, got, step.want)
		}
	}
}
