// Package budget decides how much time a node spends on background work, so that calls go first.
//
// A loop of background work runs each piece through [Budget.Do], which charges the time that the piece has taken. That
// time includes waits for the CPU, the disk and other nodes, so work slows down wherever the bottleneck is. The budget
// shrinks whenever calls have had to wait, and grows while they do not. A node without calls sets no limit.
//
// Work that a waiting call needs is not background work, and must not be charged.
package budget

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// A Budget is the Policy of one node with a clock. Any goroutine may use it.
type Budget struct {
	Policy Policy
	Exec   scheduler.Exec
}

// Do runs a piece of work as soon as the budget allows, which takes at most 2 s. It returns the error of ctx if that
// ends first, and otherwise the error of the piece.
func (b *Budget) Do(ctx context.Context, w Work, piece func() error) error {
	if delay := b.Delay(w); delay > 0 {
		if err := scheduler.Sleep(ctx, b.Exec, delay); err != nil {
			return err
		}
	}
	began := b.Exec.Monotonic()
	b.Policy.noteOpen(w, began, 1)
	defer func() {
		b.Charge(w, began)
		b.Policy.noteOpen(w, began, -1)
	}()
	return piece()
}

// Delay and Charge are the two halves of Do, for work that cannot block. began is the monotonic time at which the piece
// has begun.
func (b *Budget) Delay(w Work) time.Duration { return b.Policy.Delay(w, b.Exec.Monotonic()) }

// Charge records a piece that has just ended, see Delay.
func (b *Budget) Charge(w Work, began int64) {
	now := b.Exec.Monotonic()
	b.Policy.Charge(w, now, time.Duration(now-began))
}
