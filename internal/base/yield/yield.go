// Package yield makes batches larger when the CPUs are busy, and costs nothing when they are not.
//
// A goroutine that is about to sync a batch first lets other goroutines and threads run, since they may add to it. If a
// CPU is idle, that returns at once. A timer would delay the batch in both cases.
package yield

import (
	"runtime"
	"time"
)

const (
	// longest is the time after which the others get no further turn.
	longest = 10 * time.Millisecond
	// longestGap is how long they may run without adding to the batch.
	longestGap = 4 * time.Millisecond
	// A turn is unused if it returns faster than unused. After several of those in a row, the CPU has no other work.
	unused      = 30 * time.Microsecond
	unusedTurns = 3
	// A wait is wasted if it added less than one item for each longestGap. After several of those in a row, the CPUs
	// are busy with unrelated work, and the others get no turns for a while.
	wastedWaits = 5
	pause       = time.Second
)

// Turns belongs to one goroutine. The zero value is ready.
type Turns struct {
	wasted int // waits in a row
	resume time.Time
}

// Give lets the goroutines and threads that are ready run first, for as long as that makes the batch grow. size returns
// the number of items in the batch.
func (t *Turns) Give(size func() int) {
	t.give(size, time.Now, func() {
		toThreads()
		runtime.Gosched()
	})
}

func (t *Turns) give(size func() int, now func() time.Time, turn func()) {
	began := now()
	if began.Before(t.resume) {
		return
	}
	first := size()
	at, grewAt, last := began, began, first
	for idle := 0; idle < unusedTurns && at.Sub(began) < longest && at.Sub(grewAt) < longestGap; {
		before := at
		turn()
		at = now()
		if at.Sub(before) < unused {
			idle++
		} else {
			idle = 0
		}
		if s := size(); s > last {
			grewAt, last = at, s
		}
	}
	if last-first >= int(at.Sub(began)/longestGap) {
		t.wasted = 0
		return
	}
	t.wasted++
	if t.wasted >= wastedWaits {
		t.resume = at.Add(pause)
	}
}
