package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// AtLeader finds the leader of a group and calls do with the route to it. If do fails and another attempt can help,
// AtLeader finds the leader again and repeats do, until ctx ends. An attempt that failed may have had an effect, so do
// must be safe to repeat.
func (r *Router) AtLeader(ctx context.Context, name string, do func(ctx context.Context, route cache.Route) error) error {
	return r.atLeader(ctx, name, r.routeAvoiding, do)
}

func (r *Router) atLeader(ctx context.Context, name string, find func(context.Context, string, *backoff) (cache.Route, error), do func(ctx context.Context, route cache.Route) error) error {
	avoid := backoff{exec: r.Exec}
	deadline := r.deadline(ctx)
	for tries := 0; ; tries++ {
		route, err := find(ctx, name, &avoid)
		if err == nil {
			one, cancel := scheduler.WithDeadline(ctx, r.Exec, avoid.attemptDeadline(deadline))
			err = do(one, route)
			cancel()
			if err == nil {
				return nil
			}
			err = unanswered(ctx, route.Leader, err)
			avoid.note(route, err)
			r.learn(name, route, err)
		}
		if !Retriable(err) {
			return err
		}
		if e := r.Backoff(ctx, avoid.level(tries, err), err); e != nil {
			return fmt.Errorf("%w; last: %w", e, noLeader(name, err))
		}
	}
}

// WithTimeout returns a copy of ctx that ends after Config.CallTimeout, if ctx has no deadline.
func (r *Router) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return scheduler.WithCancel(ctx, r.Exec)
	}
	return r.Exec.WithTimeout(ctx, r.Timeout)
}

// AwaitServing returns the node that leads a group once the group can answer queries. The term is 0 if it is not known.
func (r *Router) AwaitServing(ctx context.Context, name string) (leader cache.Route, err error) {
	err = r.AtLeader(ctx, name, func(ctx context.Context, route cache.Route) error {
		leader = route
		if route.Leader == r.ID {
			_, err := r.Calls.Committed(ctx, route.Group)
			return err
		}
		return r.ask(ctx, route, rpc.AppendConfirm(nil, route.Group), r.deadline(ctx)).err
	})
	return leader, err
}

// Retry repeats do while it fails with a retriable error or a timeout of its own, until ctx ends.
func (r *Router) Retry(ctx context.Context, do func(context.Context) ([]byte, error)) ([]byte, error) {
	for tries := 0; ; tries++ {
		result, err := do(ctx)
		if err == nil || ctx.Err() != nil || r.Exec.Context().Err() != nil {
			return result, err
		}
		if !Retriable(err) && !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		if e := r.Backoff(ctx, tries, err); e != nil {
			return nil, fmt.Errorf("%w; last: %w", e, err)
		}
	}
}

// AtCatalog sends a request to a node that has a copy of the catalog. That is this node if it has one, otherwise
// a holder, which gets timeout to answer. AtCatalog retries, unless the request is not repeatable and may have been
// carried out.
func (r *Router) AtCatalog(ctx context.Context, request []byte, repeatable bool, timeout time.Duration) ([]byte, error) {
	ask := r.askFollower
	if repeatable {
		ask = r.AskHolder
	}
	var last error
	for tries := 0; ; tries++ {
		if err := r.Exec.Err(); err != nil {
			return nil, err
		}
		var body []byte
		err := rpc.ErrNobodyToAsk
		if r.Catalog.Load() != nil {
			body, err = r.Client.Serve(ctx, r.ID, request)
		} else {
			for _, id := range r.Holders() {
				if body, err = ask(ctx, id, request, timeout); err == nil || !Retriable(err) {
					break
				}
				if !repeatable && (errors.Is(err, rpc.ErrNoAnswer) || errors.Is(err, wire.ErrLost)) {
					return nil, err // it may have been carried out
				}
			}
		}
		if err = withLast(catalog.GroupName, err, last); err == nil || !Retriable(err) {
			return body, err
		}
		if e := r.Backoff(ctx, tries, err); e != nil {
			return nil, fmt.Errorf("%w; last: %w", e, err)
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			last = err
		}
	}
}

// Backoff waits before the next attempt. It does not wait if the error says who leads, except after several attempts.
// Otherwise the pause grows with each attempt, to about 200 ms.
func (r *Router) Backoff(ctx context.Context, tries int, err error) error {
	var nl *engine.NotLeaderError
	if errors.As(err, &nl) && nl.Leader != 0 && tries < 4 {
		return ctx.Err()
	}
	if errors.Is(err, protocol.ErrEnded) {
		tries = 0 // the catalog hears of it within milliseconds
		if r.Catalog.View() != nil {
			r.CatchUpBriefly(ctx)
		}
	}
	d := min(5*time.Millisecond<<min(tries, 6), 200*time.Millisecond)
	return scheduler.Sleep(ctx, r.Exec, d/2+time.Duration(r.Rand(int(d))))
}

// Retriable reports whether another attempt can help.
func Retriable(err error) bool {
	if _, halted := errors.AsType[haltedError](err); halted {
		return false
	}
	retry := errortable.RetryOf(err)
	return retry == errortable.Anywhere || retry == errortable.OnlyByNode
}

// withLast adds the text of the previous round's error, if the call's deadline has cut a lookup short.
func withLast(name string, err, last error) error {
	if last == nil || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w; last: %v", err, noLeader(name, last))
}

// withRefusal is withLast for a call that has sent nothing since that round. If it was refused for an overload, the
// caller can match that.
func withRefusal(name string, err, last error) error {
	if errors.Is(last, group.ErrOverloaded) && errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w; last: %w", err, last)
	}
	return withLast(name, err, last)
}

// noLeader returns ErrNoLeader if a node answered that the group has no leader, and otherwise err.
func noLeader(name string, err error) error {
	var nl *engine.NotLeaderError
	if errors.As(err, &nl) && nl.Leader == 0 {
		return fmt.Errorf("group %q: %w", name, rpc.ErrNoLeader)
	}
	return err
}

// deadline returns when a call that begins now ends: at the deadline of ctx, or after Config.CallTimeout if ctx has none.
func (r *Router) deadline(ctx context.Context) time.Time { return r.deadlineFrom(ctx, r.Exec.Now()) }

// deadlineFrom is like deadline for a call that began at the given time. Reading the clock costs as much as a lookup.
func (r *Router) deadlineFrom(ctx context.Context, began time.Time) time.Time {
	if own, ok := ctx.Deadline(); ok {
		return own
	}
	return began.Add(r.Timeout)
}
