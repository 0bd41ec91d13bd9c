package effects

import (
	"sync"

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
	retried := make(chan struct{})
	t.mu.Lock()
	r.state, r.failure, r.wake = Unrecorded, failure, sync.OnceFunc(func() { close(retried) })
	r.failures++
	t.mu.Unlock()
	_, err := scheduler.Await(r.ctx, x, retried)
	return err
}
