package router

import (
	"cmp"
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// waiter waits for the one answer to a call. There is one for each command, so it has to be cheap: waiters are pooled
// with their timer and their method value, and only the simulator makes them wait through package scheduler. The timer sends
// to the same channel as the answer, because a select that also has a timer's channel costs twice as much.
type waiter struct {
	ready  chan bool // true: the answer has arrived; false: the time is over
	spent  bool      // the timer has sent to ready, or will, so this waiter is not used again
	result []byte
	err    error
	done   func([]byte, error)

	// A second answer is a bug in the code that answers. If it stayed in the waiter, the next call would take it for
	// its own. So it is dropped and reported, unless the waiter already serves that call.
	answered atomic.Bool

	// Starting and stopping a timer for each command would take as long as sending it to the event loop. So the timer goes on
	// when an answer has arrived. When it fires, expire looks whether there is another deadline by now.
	deadline atomic.Int64 // since epoch, 0 if there is none
	fires    atomic.Int64 // likewise, 0 if the timer is off
	mu       sync.Mutex   // held to change fires and the timer
	timer    *time.Timer
}

var epoch = time.Now()

func newWaiter(answeredTwice func()) *waiter {
	w := &waiter{ready: make(chan bool, 2)}
	w.timer = time.AfterFunc(time.Hour, w.expire)
	w.timer.Stop()
	w.done = func(result []byte, err error) {
		if w.answered.Swap(true) {
			answeredTwice()
			return
		}
		w.result, w.err = result, err
		w.ready <- true
	}
	return w
}

func (r *Router) takeWaiter() *waiter {
	if w, ok := r.waiters.Get().(*waiter); ok {
		w.answered.Store(false)
		return w
	}
	return newWaiter(r.reportSecondAnswer)
}

func (r *Router) reportSecondAnswer() {
	const problem = "internal error: a call was answered twice"
	if !scheduler.OnSystem(r.Exec) {
		panic(problem)
	}
	r.Log.Error(problem+"; please report this", "stack", string(debug.Stack()))
}

// wait returns nil when the answer has arrived, or an error when ctx has ended. The deadline counts only if ctx has
// none of its own. After an error the waiter must not be used again, since a late answer still writes to it.
func (w *waiter) wait(ctx context.Context, x scheduler.Exec, deadline time.Time) error {
	if !scheduler.OnSystem(x) {
		limited, cancel := scheduler.WithDeadline(ctx, x, deadline)
		defer cancel()
		_, err := scheduler.Await(limited, x, w.ready)
		return err
	}
	if len(w.ready) > 0 { // as for a query under a lease, which needs neither a timer nor ctx
		if <-w.ready {
			return nil
		}
		return context.DeadlineExceeded
	}
	end, own := ctx.Deadline()
	if lazy, is := ctx.(scheduler.LazyDeadline); is {
		ctx, deadline, own = lazy.WithoutDeadline(), end, false
	}
	if !own {
		w.setDeadline(deadline)
	}
	answered, err := w.receive(ctx)
	if err != nil {
		return err
	}
	if !own {
		w.spent = !w.clearDeadline()
	}
	if !answered {
		return context.DeadlineExceeded
	}
	return nil
}

// waitUntil is like wait, but always returns at the given time. If there is neither an answer nor an error by then, it can be called again.
func (w *waiter) waitUntil(ctx context.Context, x scheduler.Exec, until time.Time) (answered bool, err error) {
	if !scheduler.OnSystem(x) {
		if w.wait(ctx, x, until) == nil {
			return true, nil
		}
		return false, ctx.Err()
	}
	untimed := ctx
	if lazy, is := ctx.(scheduler.LazyDeadline); is {
		if end, _ := ctx.Deadline(); until.Before(end) { // as usual, and then the timer of ctx is not needed
			untimed = lazy.WithoutDeadline()
		}
	}
	w.setDeadline(until)
	if answered, err = w.receive(untimed); answered {
		w.spent = !w.clearDeadline()
	}
	return answered, err
}

// receive waits for the answer, the timer or the end of ctx.
func (w *waiter) receive(ctx context.Context) (answered bool, err error) {
	over := ctx.Done()
	if over == nil {
		return <-w.ready, nil
	}
	select {
	case answered = <-w.ready:
		return answered, nil
	case <-over:
		w.clearDeadline()
		return false, ctx.Err()
	}
}

func (w *waiter) setDeadline(t time.Time) {
	at := cmp.Or(int64(t.Sub(epoch)), 1)
	w.deadline.Store(at) // before it reads fires, and expire does the opposite
	if fires := w.fires.Load(); fires == 0 || at < fires {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.fireAt(at)
	}
}

func (w *waiter) fireAt(at int64) {
	w.fires.Store(at)
	w.timer.Reset(time.Duration(at) - time.Since(epoch))
}

// clearDeadline returns false if the deadline has passed.
func (w *waiter) clearDeadline() bool { return w.deadline.Swap(0) != 0 }

// expire is called when the timer fires.
func (w *waiter) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fires.Store(0)
	switch at := w.deadline.Load(); {
	case at == 0:
	case time.Since(epoch) < time.Duration(at):
		w.fireAt(at)
	case w.deadline.CompareAndSwap(at, 0):
		w.ready <- false
	}
}

// putWaiter returns a waiter to the pool, after its answer was read. The simulator uses each waiter once, so that it
// notices every second answer.
func (r *Router) putWaiter(w *waiter) {
	if w.spent || !scheduler.OnSystem(r.Exec) {
		return
	}
	w.result, w.err = nil, nil
	r.waiters.Put(w)
}
