package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	retriedPerPage = 1000 // objects
	retriedAtOnce  = 64
)

// FailingTimers lists the objects whose timers are failing or have failed, also those that are unloaded. The list is
// sorted by name, and begins behind the name after, which may be empty. An empty typeName selects all types. limit is
// at most 1000; 0 means 20. [Node.Timers] lists the single timers of an object. Objects may be missing if the
// answer names nodes in Unanswered.
func (n *Node) FailingTimers(ctx context.Context, typeName, after string, limit int) (view.FailingTimers, error) {
	return api.Ask(ctx, n.questions, api.FailingTimers, api.About{Type: typeName, After: after, Limit: limit})
}

// RetryTimers makes the failed and the failing timers that match due at once, each with all its retries, and returns
// how many. It does not wait for them to fire. An empty filter selects all such timers of the fleet.
//
// An error for one object does not stop the work on the others, and RetryTimers can be called again. The errors are
// those of a command, and [group.ErrTooManyPending] if an object has no room for more pending timers. It also returns
// an error if it may have missed objects because their nodes are down.
func (n *Node) RetryTimers(ctx context.Context, f view.FailingTimerFilter) (int, error) {
	retried, err := n.retryTimers(ctx, f, false)
	return retried, failed(err, "retry timers")
}

// retryTimers can also discard the failed timers instead.
func (n *Node) retryTimers(ctx context.Context, f view.FailingTimerFilter, discard bool) (total int, first error) {
	request := protocol.RetryTimers{Operation: f.Operation, Discard: discard}
	var mu sync.Mutex
	for about := (api.About{Group: f.Group, Type: f.Type, Limit: retriedPerPage}); ; {
		page, err := api.Ask(ctx, n.questions, api.FailingTimers, about)
		if err == nil && len(page.Unanswered) > 0 {
			silent := strings.Join(page.Unanswered, ", ")
			first = cmp.Or(first, fmt.Errorf("no answer from %s, so objects may be left out: %w", silent, rpc.ErrNobodyToAsk))
		}
		err = cmp.Or(err, n.exec.Each(len(page.Objects), retriedAtOnce, func(i int) error {
			changed, err := n.retryTimersOf(ctx, &page.Objects[i], request)
			mu.Lock()
			defer mu.Unlock()
			total, first = total+changed, cmp.Or(first, err)
			return ctx.Err()
		}))
		if err = cmp.Or(first, err); ctx.Err() != nil || len(page.Objects) < retriedPerPage {
			if err != nil {
				err = fmt.Errorf("%d timers are done, but not all: %w", total, err)
			}
			return total, err
		}
		about.After = page.Objects[retriedPerPage-1].Group
	}
}

// retryTimersOf stops at the number of timers that were listed, since retried ones may be failing again meanwhile.
func (n *Node) retryTimersOf(ctx context.Context, o *view.FailingObject, r protocol.RetryTimers) (int, error) {
	changed := 0
	for changed < o.Failing+o.Failed {
		result := n.poster.Post(ctx, coordinator.Address{Name: o.Group}, r.Request())[0]
		changed += int(result.Value.Number)
		switch {
		case errors.Is(result.Err, group.ErrNoGroup): // it has ended meanwhile
			return changed, nil
		case result.Err != nil:
			return changed, fmt.Errorf("object %q: %w", o.Group, result.Err)
		case result.Value.Status == protocol.StatusBusy:
			return changed, fmt.Errorf("object %q: %w", o.Group, group.ErrTooManyPending)
		case result.Value.Status == protocol.StatusDone:
			return changed, nil
		}
	}
	return changed, nil
}
