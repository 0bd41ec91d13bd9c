package effects

import (
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// TooLarge is the error of an attempt that has done its work, but whose result the group cannot record. Another attempt
// would only repeat the work, so the effect waits until an operator retries or cancels it.
type TooLarge string

func (e TooLarge) Error() string { return string(e) }

func isTooLarge(err error) bool {
	_, is := err.(TooLarge)
	return is
}

// awaitRetry records a failure, and waits for a Change.
func (t *Table) awaitRetry(x scheduler.Exec, r *run, failure error) error {
	t.mu.Lock()
	r.state, r.failure = Unrecorded, failure
	r.failures++
	woken := r.expectWake()
	t.mu.Unlock()
	return t.awaitWake(x, r, woken)
}
