package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// heldTimers keeps the functions that are to run later, and how long they wait.
type heldTimers struct {
	scheduler.Exec
	pauses []time.Duration
	runs   []func()
}

func (h *heldTimers) AfterFunc(d time.Duration, f func()) func() bool {
	h.pauses, h.runs = append(h.pauses, d), append(h.runs, f)
	return func() bool { return false }
}

// Hazard 123: all members of a group fail, as when its machine panics, so nobody can lead. They wake each other less and less often.
func TestHazard123_FailedMembersWakeEachOtherLessAndLess(t *testing.T) {
	h := newByHand(t)
	if err := h.Lifecycle.Start(oneOfThree); err != nil {
		t.Fatal(err)
	}
	h.settle()
	timers := &heldTimers{Exec: h.exec}
	h.exec = timers
	m := h.member(g1)
	m.loop.callWait(func() { m.fail(errors.New("the machine panicked")) })
	for i := range 10 {
		if len(timers.runs) != i+1 {
			t.Fatalf("after %d pauses it no longer wakes the others, who may not have heard of it", i)
		}
		timers.runs[i]()
		h.settle()
	}
	if first, last := timers.pauses[0], timers.pauses[9]; last < 30*first {
		t.Errorf("it wakes the others after %v", timers.pauses)
	}
}
