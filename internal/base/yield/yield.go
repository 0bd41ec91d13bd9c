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
	// enough is the time after which the others get no second turn.
	enough = 2 * time.Millisecond
	// A turn is slow if it takes a whole time slice of Go's scheduler. After several of those in a row, the CPUs are
	// busy with something that adds nothing to the batch, and the others get no turns for a while.
	slow      = 10 * time.Millisecond
	slowTurns = 3
	pause     = time.Second
)

// Turns belongs to one goroutine. The zero value is ready.
type Turns struct {
	slow   int // turns in a row
	resume time.Time
}

// Give lets the goroutines and threads that are ready run first.
func (t *Turns) Give() {
	t.give(time.Now, func() {
		toThreads()
		runtime.Gosched()
	})
}

func (t *Turns) give(now func() time.Time, turn func()) {
	began := now()
	if began.Before(t.resume) {
		return
	}
	turn()
	if now().Sub(began) < enough {
		turn()
	}
	ended := now()
	if ended.Sub(began) < slow {
		t.slow = 0
	} else if t.slow++; t.slow >= slowTurns {
		t.resume = ended.Add(pause)
	}
}
