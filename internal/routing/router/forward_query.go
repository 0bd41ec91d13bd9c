package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/routing/detour"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

const (
	// probeAhead is how long before the end of its attempt a query first probes the leader, and probeEvery is how often it does so from then on.
	probeAhead = time.Second
	probeEvery = 500 * time.Millisecond
)

// A forwardedQuery is one attempt of a query at another node. It goes on for as long as that node proves that it leads, so a slow query runs
// once. It ends attemptTimeout after the last proof, so a lost leader is noticed as soon as without probes.
type forwardedQuery struct {
	router   *Router
	route    cache.Route
	caller   *cancellation.Caller // nil unless it is a client
	ticket   cancellation.Ticket
	deadline time.Time // of the attempt, without further proof
	end      time.Time // of the call
}

// forwardQuery sends a query to the leader of a route, if necessary through a third node, and waits for its answer.
func (r *Router) forwardQuery(ctx context.Context, route cache.Route, query []byte, span tracing.Context, deadline, end time.Time) attempt {
	q := forwardedQuery{router: r, route: route, caller: cancellation.Of(ctx), deadline: deadline, end: end}
	if q.caller != nil {
		ctx, q.end = q.caller, end.Add(q.caller.Overtime)
	}
	q.ticket = cancellation.Ticket{Sender: uint64(r.ID), Number: r.tickets.Add(1)}
	request := rpc.AppendTraced(make([]byte, 0, rpc.TracedHead+rpc.QueryHead+len(query)), span)
	request = rpc.AppendQuery(request, route.Group, q.ticket, query)
	a := q.ask(ctx, route.Leader, request)
	if errors.Is(a.err, wire.ErrNotSent) {
		if through := r.relayFor(route.Leader); through != 0 {
			return q.ask(ctx, through, detour.Wrap(route.Leader, request))
		}
	}
	return a
}

// ask sends the request to the leader or to a relay.
func (q *forwardedQuery) ask(ctx context.Context, node ident.NodeID, request []byte) attempt {
	r := q.router
	w := r.takeWaiter()
	r.Wire.CallAsync(node, request, q.end, w.done)
	if err := q.await(ctx, w); err != nil {
		q.cancel(node)
		return attempt{err: err, sent: true}
	}
	a := answeredBy(node, w.result, w.err)
	r.putWaiter(w)
	if errors.Is(a.err, rpc.ErrNoAnswer) || errors.Is(a.err, wire.ErrLost) {
		q.cancel(node)
	}
	return a
}

// await returns nil when the waiter has its answer.
func (q *forwardedQuery) await(ctx context.Context, w *waiter) error {
	r, next := q.router, q.deadline
	if q.deadline.Before(q.end) {
		next = q.deadline.Add(-probeAhead)
	}
	var last *probe
	for {
		if answered, err := w.waitUntil(ctx, r.Exec, next); answered || err != nil {
			return err
		}
		if q.caller != nil && q.caller.Left() != nil {
			return context.Canceled
		}
		if last.confirmed() && q.deadline.Before(last.sent.Add(attemptTimeout)) {
			q.deadline = last.sent.Add(attemptTimeout)
		}
		now := r.Exec.Now()
		if !now.Before(q.deadline) || !now.Before(q.end) {
			return fmt.Errorf("node %s: %w", q.route.Leader, rpc.ErrNoAnswer)
		}
		if last == nil || last.ended.Load() {
			last = r.probe(q.route)
		}
		next = now.Add(min(probeEvery, q.deadline.Sub(now)))
	}
}

// cancel tells the leader that nobody waits for the answer. It uses the query's route, so it cannot arrive first.
func (q *forwardedQuery) cancel(node ident.NodeID) {
	request := rpc.AppendCancelQuery(nil, q.ticket)
	if node != q.route.Leader {
		request = detour.Wrap(q.route.Leader, request)
	}
	q.router.Wire.CallAsync(node, request, q.router.Exec.Now().Add(attemptTimeout), func([]byte, error) {})
}
