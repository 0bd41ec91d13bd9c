package indexes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// The other writes of an object wait while it claims keys. So once a shard or an owner has not answered, claims that need it fail at once, until a call in the
// background gets through.

const (
	// outageTime is how long an outage lasts at most. The next claim then waits again.
	outageTime = 10 * time.Second
	maxOutages = 1000
)

var errOutage = errors.New("it has not answered lately")

// outages has the names of the groups that have not answered. The zero value is ready for use.
type outages struct {
	mu    sync.RWMutex
	names map[string]bool
}

func (o *outages) has(name string) bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.names[name]
}

// note begins an outage, which ends when a call has returned.
func (o *outages) note(x *scheduler.Scope, name string, call func(context.Context) error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.names[name] || len(o.names) == maxOutages {
		return
	}
	if o.names == nil {
		o.names = make(map[string]bool)
	}
	o.names[name] = true
	x.Background(func(ctx context.Context) {
		ctx, cancel := x.WithTimeout(ctx, outageTime)
		defer cancel()
		_ = call(ctx)
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.names, name)
	})
}
