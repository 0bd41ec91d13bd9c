package httpapi

import (
	"context"
	"sync"
	"time"
)

// lazyTimeout is context.WithDeadline for a call that may never wait, such as a query under a lease. It starts a timer and registers with its
// parent only when somebody asks for Done.
type lazyTimeout struct {
	context.Context // the parent
	deadline        time.Time
	onWait          func(*lazyTimeout) // called by Done; may be nil

	mu     sync.Mutex
	timed  context.Context // nil until it is needed
	cancel context.CancelFunc
	ended  bool
	waited bool // WithoutDeadline was called
}

func newLazyTimeout(parent context.Context, deadline time.Time) *lazyTimeout {
	if earlier, ok := parent.Deadline(); ok && earlier.Before(deadline) {
		deadline = earlier
	}
	return &lazyTimeout{Context: parent, deadline: deadline}
}

func (c *lazyTimeout) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *lazyTimeout) Done() <-chan struct{} {
	if c.onWait != nil {
		c.onWait(c)
	}
	return c.start().Done()
}

// WithoutDeadline implements scheduler.LazyDeadline.
func (c *lazyTimeout) WithoutDeadline() context.Context {
	if c.onWait != nil {
		c.onWait(c)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waited = true
	return c.Context
}

func (c *lazyTimeout) Err() error {
	c.mu.Lock()
	untouched := c.timed == nil && !c.ended
	c.mu.Unlock()
	if untouched && c.Context.Err() == nil && time.Until(c.deadline) > 0 {
		return nil
	}
	return c.start().Err()
}

// Value lets package context find the timed context, so that a context which is derived from this one needs no goroutine.
func (c *lazyTimeout) Value(key any) any {
	c.mu.Lock()
	timed := c.timed
	c.mu.Unlock()
	if timed != nil {
		return timed.Value(key)
	}
	return c.Context.Value(key)
}

func (c *lazyTimeout) start() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timed == nil {
		c.timed, c.cancel = context.WithDeadline(c.Context, c.deadline)
		if c.ended {
			c.cancel()
		}
	}
	return c.timed
}

// end cancels the context, and reports whether the call may have waited.
func (c *lazyTimeout) end() (waited bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	if c.timed != nil {
		c.cancel()
	}
	return c.timed != nil || c.waited
}
