package timers

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

func failed(key string, bytes int) *Timer {
	final := &Failure{Count: 11, Final: true}
	return &Timer{At: 1, Operation: "op", Key: key, Command: make([]byte, bytes), Failure: final}
}

func TestFailedTimersAreNotPendingButShareTheirKeys(t *testing.T) {
	var all Timers
	failing := &Timer{At: 5, Operation: "op", Key: "c", Failure: &Failure{Count: failingAfter}}
	for _, timer := range []*Timer{{At: 9, Operation: "op", Key: "a"}, failed("a", 0), failed("b", 0), failing} {
		if err := all.Set(timer); err != nil {
			t.Fatal(err)
		}
	}
	all.Hold([]string{"other"})
	if got := all.Trouble(); all.Len() != 1 || all.Next() != 5 || got.Failed.Timers != 2 || got.Failing.Key != "c" {
		t.Errorf("%d are pending, the next at %d; %+v", all.Len(), all.Next(), got)
	}
	all.Cancel("op", "c")
	if all.Len() != 0 || all.Next() != 0 || len(all.Of("op")) != 0 || len(slices.Collect(all.Stored())) != 2 {
		t.Errorf("%d are pending, and %d have failed", all.Len(), all.NumFailed())
	}
	all.Cancel("op", "a")
	if err := all.Set(&Timer{At: 7, Operation: "op", Key: "b"}); err != nil || all.Len() != 1 || all.troubled != nil {
		t.Errorf("%d are pending; %+v, %v", all.Len(), all.Trouble(), err)
	}
}

func TestFailedTimersHaveRoomOfTheirOwn(t *testing.T) {
	var many, large Timers
	for i := 0; many.CanKeep(&Timer{}); i++ {
		_ = many.Set(failed(fmt.Sprint(i), 0))
	}
	for i := 0; large.CanKeep(failed("", 1<<20)); i++ {
		_ = large.Set(failed(fmt.Sprint(i), 1<<20))
	}
	if many.NumFailed() != maxFailedTimers || large.NumFailed() != 15 {
		t.Errorf("there is room for %d small ones and %d large ones", many.NumFailed(), large.NumFailed())
	}
	if err := large.Set(&Timer{At: 1, Command: make([]byte, maxTimerBytes)}); err != nil {
		t.Error(err)
	}
	err := large.Set(&Timer{At: 1, Operation: "op", Key: "0"})
	if !errors.Is(err, group.ErrTooManyPending) || !large.Get("op", "0").Failed() {
		t.Errorf("a failed timer is replaced without room: %v", err)
	}
}
