package router

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/replica/watch"
)

// Answers overtake each other, since several nodes are asked while the leader changes.
func TestHazard56_ASubscriptionKeepsTheNewestAnswer(t *testing.T) {
	s := &subscription{}
	for i, step := range []struct {
		offered watch.Answer
		want    string
		number  uint64
	}{
		{watch.Answer{Index: 5, Body: []byte("five")}, "five", 1},
		{watch.Answer{Index: 4, Body: []byte("four")}, "five", 1},
		{watch.Answer{Index: 7, Body: []byte("five")}, "five", 1}, // the commands did not change it
		{watch.Answer{Index: 6, Body: []byte("six")}, "five", 1},
		{watch.Answer{Index: 9}, "five", 1}, // a poll without a change
		{watch.Answer{Index: 8, Body: []byte("eight")}, "eight", 2},
	} {
		s.offer(step.offered)
		if got, _ := s.newest(); string(got.body) != step.want || got.number != step.number {
			t.Errorf("step %d: answer %d is %s, want %d, %s", i+1, got.number, got.body, step.number, step.want)
		}
	}
}
