package consumers

import "testing"

func TestAVisitFollowsItsConsumerAndTheMemory(t *testing.T) {
	var p pace
	for i, step := range []struct {
		batches int
		crowded bool
		want    int
	}{
		{want: 16}, {want: 32}, {want: 64}, {want: 128}, {want: 256}, {want: 300}, {batches: 999, want: 300},
		{batches: 1000, want: 0}, {want: 16}, {want: 32},
		{crowded: true, want: 16}, {crowded: true, batches: 15, want: 16}, {crowded: true, batches: 16, want: 0},
		{batches: 16, want: 16},
	} {
		if got := p.next(step.batches, step.crowded); got != step.want || (p.leastTime() > 0) != step.crowded {
			t.Errorf("step %d, %+v: %d objects in at least %s", i, step, got, p.leastTime())
		}
	}
}
