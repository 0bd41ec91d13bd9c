package admin

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/share"
)

// largeWindow is how many bytes of large calls of one group and token are in work at a time. Decoding them takes the CPU, and forwarding them
// fills the connections between nodes, in which the small calls of all groups would wait behind them.
const largeWindow = 1 << 20

// largeCalls lets the large calls of each group take turns.
type largeCalls struct {
	mu     sync.Mutex
	byUser map[share.User]*window
}

type window struct {
	*semaphore.Weighted
	calls int // that are in work or wait; guarded by largeCalls.mu
}

// await waits until a call may begin. Unless it returns an error, call done when the call has ended.
func (l *largeCalls) await(ctx context.Context, u share.User, size int) (done func(), err error) {
	if size <= smallBytes {
		return func() {}, nil
	}
	l.mu.Lock()
	w := l.byUser[u]
	if w == nil {
		w = &window{Weighted: semaphore.NewWeighted(largeWindow)}
		l.byUser[u] = w
	}
	w.calls++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if w.calls--; w.calls == 0 {
			delete(l.byUser, u)
		}
	}
	weight := int64(min(size, largeWindow))
	if w.Acquire(ctx, weight) != nil {
		leave()
		return nil, fmt.Errorf("its time was over while it waited for other large calls of group %q: %w", u.Group, group.ErrOverloaded)
	}
	return func() { w.Release(weight); leave() }, nil
}
