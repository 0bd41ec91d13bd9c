package coordinator

import (
	"context"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// An attempt may outlast the leadership of its group, since the next leader repeats the same errands. But the successor
// of a retired group has errands of its own, and their receivers would apply both. A node that was cut off is still
// retrying those of the old group when it hears of the recovery, so they must end at once.

// attempts are the running attempts of errands.
type attempts struct {
	mu      sync.Mutex
	running map[*attempt]struct{}
}

type attempt struct {
	senders []*agent
	cancel  context.CancelFunc
}

// begin returns a context that ends when one of the senders' groups is retired. The caller must call end.
func (c *Courier) begin(ctx context.Context, senders ...*agent) (_ context.Context, end func()) {
	ctx, cancel := scheduler.WithCancel(ctx, c.Exec)
	one := &attempt{senders, cancel}
	c.attempts.mu.Lock()
	defer c.attempts.mu.Unlock()
	if c.attempts.running == nil {
		c.attempts.running = make(map[*attempt]struct{})
	}
	c.attempts.running[one] = struct{}{}
	c.cancelIfRetired(one)
	return ctx, func() {
		cancel()
		c.attempts.mu.Lock()
		defer c.attempts.mu.Unlock()
		delete(c.attempts.running, one)
	}
}

// CancelRetired ends the running attempts of the groups that are retired by now. It does not wait for them.
func (c *Courier) CancelRetired() {
	c.attempts.mu.Lock()
	defer c.attempts.mu.Unlock()
	for one := range c.attempts.running {
		c.cancelIfRetired(one)
	}
}

func (c *Courier) cancelIfRetired(one *attempt) {
	if c.IsRetired != nil && slices.ContainsFunc(one.senders, func(a *agent) bool { return c.IsRetired(a.id) }) {
		one.cancel()
	}
}
