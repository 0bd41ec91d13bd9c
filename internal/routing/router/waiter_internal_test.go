package router

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// An answer, the deadline and the end of the context each end the wait. A late answer blocks nobody.
func TestWaiterEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		limited, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		never := func(*waiter) {}
		answer := func(w *waiter) { w.done([]byte("yes"), nil) }
		for _, c := range []struct {
			what  string
			ctx   context.Context
			act   func(*waiter)
			after time.Duration
			want  error
		}{
			{"answered", context.Background(), answer, time.Second, nil},
			{"answered at once", context.Background(), answer, 0, nil},
			{"too late", context.Background(), answer, 3 * time.Second, context.DeadlineExceeded},
			{"answered under a context that ends", limited, answer, time.Millisecond, nil},
			{"under a context that has ended", ended, answer, time.Second, context.Canceled},
			{"never under a context that ends", limited, never, 0, context.DeadlineExceeded},
		} {
			w := newWaiter(func() { t.Error("a second answer") })
			time.AfterFunc(c.after, func() { c.act(w) })
			if err := w.wait(c.ctx, scheduler.System, time.Now().Add(2*time.Second)); !errors.Is(err, c.want) {
				t.Errorf("%s: %v", c.what, err)
			} else if err == nil && string(w.result) != "yes" {
				t.Errorf("%s: %q", c.what, w.result)
			}
			time.Sleep(c.after) // until a late answer has arrived, on the clock of synctest
			synctest.Wait()
		}
	})
}

// The timer goes on after an answer. It must neither end a later call too early nor let one wait too long.
func TestWaiterIsUsedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWaiter(func() { t.Error("a second answer") })
		for i, c := range []struct{ limit, answer time.Duration }{
			{2 * time.Second, 1900 * time.Millisecond}, {2 * time.Second, 1900 * time.Millisecond}, {time.Hour, 59 * time.Minute}, {time.Hour, 0},
			{time.Second, 900 * time.Millisecond}, {time.Second, time.Minute},
		} {
			began := time.Now()
			w.answered.Store(false)
			time.AfterFunc(c.answer, func() { w.done(nil, nil) })
			err := w.wait(context.Background(), scheduler.System, began.Add(c.limit))
			if took := time.Since(began); took != min(c.limit, c.answer) || (err == nil) != (c.answer < c.limit) || w.spent != (err != nil) {
				t.Errorf("call %d ends after %v, %v, spent: %v", i, took, err, w.spent)
			}
		}
		time.Sleep(time.Minute)
	})
}

func TestHazard487_ASecondAnswerReachesNoOtherCall(t *testing.T) {
	var logged strings.Builder
	r := new(Router)
	r.Exec, r.Log = scheduler.NewScope(scheduler.System), slog.New(slog.NewTextHandler(&logged, nil))
	for _, want := range []string{"first", "second"} {
		w := r.takeWaiter()
		w.done([]byte(want), nil)
		w.done([]byte("early"), nil)
		err := w.wait(context.Background(), r.Exec, time.Now().Add(time.Hour))
		if err != nil || string(w.result) != want {
			t.Errorf("the answer is %q, %v; want %q", w.result, err, want)
		}
		r.putWaiter(w)
		w.done([]byte("late"), nil)
	}
	if n := strings.Count(logged.String(), "answered twice"); n != 4 {
		t.Errorf("%d of 4 second answers are reported", n)
	}
}
