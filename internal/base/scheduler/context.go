package scheduler

import (
	"context"
	"sync"
	"time"
)

// WithTimeout is context.WithTimeout with the clock of x.
func WithTimeout(ctx context.Context, x Exec, d time.Duration) (context.Context, context.CancelFunc) {
	if onRuntime(x) {
		return context.WithTimeout(ctx, d)
	}
	return WithDeadline(ctx, x, x.Now().Add(d))
}

// WithDeadline is context.WithDeadline with the clock of x. A later jump of the wall clock does not change the deadline.
func WithDeadline(ctx context.Context, x Exec, at time.Time) (context.Context, context.CancelFunc) {
	if OnSystem(x) {
		return context.WithDeadline(ctx, at)
	}
	if onRuntime(x) {
		return context.WithTimeout(ctx, at.Sub(x.Now()))
	}
	c := newChild(ctx)
	if !c.limited || at.Before(c.at) {
		c.at, c.limited = at, true
	}
	stop := x.AfterFunc(c.at.Sub(x.Now()), func() { c.end(context.DeadlineExceeded) })
	return c, func() {
		c.end(context.Canceled)
		stop()
	}
}

// WithCancel is context.WithCancel for code that runs in the simulator. The one of the standard library starts goroutines.
func WithCancel(ctx context.Context, x Exec) (context.Context, context.CancelFunc) {
	if onRuntime(x) {
		return context.WithCancel(ctx)
	}
	c := newChild(ctx)
	return c, func() { c.end(context.Canceled) }
}

// child is a context with the clock of an Exec. Err also checks the parents, so no goroutine is needed to pass on their end.
// The channel of Done is closed when the child itself ends, but not when a parent ends.
type child struct {
	context.Context           // the parent
	at              time.Time // the deadline, if limited is set
	limited         bool
	done            chan struct{}

	mu  sync.Mutex
	err error
}

func newChild(parent context.Context) *child {
	c := &child{Context: parent, done: make(chan struct{})}
	c.at, c.limited = parent.Deadline()
	return c
}

func (c *child) Deadline() (time.Time, bool) { return c.at, c.limited }
func (c *child) Done() <-chan struct{}       { return c.done }

func (c *child) Err() error {
	c.mu.Lock()
	err := c.err
	c.mu.Unlock()
	if err == nil {
		err = c.Context.Err()
	}
	return err
}

func (c *child) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
		close(c.done)
	}
}

// OnSystem reports whether x is System, or a Scope on it.
func OnSystem(x Exec) bool {
	if s, ok := x.(*Scope); ok {
		x = s.Exec
	}
	return x == System
}

// A LazyDeadline is a context that starts a timer only when its Done is called. A caller that already has a timer can
// avoid that cost: it waits for WithoutDeadline().Done(), and watches Deadline itself.
type LazyDeadline interface {
	context.Context
	WithoutDeadline() context.Context
}
