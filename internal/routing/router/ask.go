package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/detour"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// attempt is the outcome of one try at one node. sent is true if the try failed, but the request may have reached a
// log.
type attempt struct {
	result []byte
	err    error
	sent   bool
}

// ask sends a request to the leader of a route and waits for its answer. If this node cannot reach the leader, the
// request goes through a third node.
func (r *Router) ask(ctx context.Context, route cache.Route, request []byte, deadline time.Time) attempt {
	a := r.askNode(ctx, route.Leader, request, deadline)
	if errors.Is(a.err, wire.ErrNotSent) {
		if through := r.relayFor(route.Leader); through != 0 {
			return r.askNode(ctx, through, detour.Wrap(route.Leader, request), deadline)
		}
	}
	return a
}

func (r *Router) askNode(ctx context.Context, node ident.NodeID, request []byte, deadline time.Time) attempt {
	w := r.takeWaiter()
	r.Wire.CallAsync(node, request, deadline, w.done)
	// The wire ends the call at its deadline. The extra second is only a safeguard.
	if err := w.wait(ctx, r.Exec, deadline.Add(time.Second)); err != nil {
		return attempt{err: unanswered(ctx, node, err), sent: true}
	}
	a := answeredBy(node, w.result, w.err)
	r.putWaiter(w)
	return a
}

// answeredBy returns the outcome of an attempt at another node.
func answeredBy(node ident.NodeID, body []byte, err error) attempt {
	if err != nil {
		sent := !errors.Is(err, wire.ErrNotSent)
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("node %s: %w", node, rpc.ErrNoAnswer)
		}
		return attempt{err: err, sent: sent}
	}
	result, err := rpc.ReadAnswer(node, "", body)
	return attempt{result: result, err: err, sent: err != nil && group.OutcomeOf(err) == group.Unknown}
}
