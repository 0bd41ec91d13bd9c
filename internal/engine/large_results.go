package engine

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/exec"
)

// The memory of a result can be counted only once it is there. So after a large one, the queries of a member run one at a time. Otherwise
// thousands could be half done, each with megabytes.

const (
	largeResult = 256 << 10
	// largeResultsFor is how long queries take turns after a large result. So one that hangs holds up only those of this time.
	largeResultsFor = time.Second
	// largeResultWait is how long a query waits for its turn.
	largeResultWait = 5 * time.Second
)

// largeResults is what a member has that has given one.
type largeResults struct {
	turn  exec.Lock
	until atomic.Int64 // monotonic
}

// queryInTurn is queryMachine, which it lets wait if results are large.
func (m *member) queryInTurn(ctx context.Context, q []byte) (result []byte, answered bool, err error) {
	x, large := m.host.exec, &m.applyState.largeResults
	if l := large.Load(); l != nil && x.Monotonic() < l.until.Load() {
		limited, cancel := exec.WithTimeout(ctx, x, largeResultWait)
		err := l.turn.Lock(limited, x)
		if cancel(); err != nil && ctx.Err() != nil {
			return nil, false, ctx.Err()
		} else if err != nil {
			return nil, false, fmt.Errorf("group %q: too many queries with large results wait: %w", m.spec.Name, group.ErrOverloaded)
		}
		defer l.turn.Unlock()
	}
	if result, answered, err = m.queryMachine(ctx, q); len(result) > largeResult {
		if large.Load() == nil {
			large.CompareAndSwap(nil, &largeResults{turn: exec.NewLock()})
		}
		large.Load().until.Store(x.Monotonic() + int64(largeResultsFor))
	}
	return result, answered, err
}
