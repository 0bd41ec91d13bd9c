package router

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// sendCommand sends a command to the leader of a route and waits for the result.
func (r *Router) sendCommand(ctx context.Context, route cache.Route, c *engine.Proposal, span tracing.Context, deadline time.Time) attempt {
	if route.Leader == r.ID {
		w := r.takeWaiter()
		r.ProposeHere(route.Group, *c, span, w.done)
		if err := w.wait(ctx, r.Exec, deadline); err != nil {
			return attempt{err: unanswered(ctx, r.ID, err), sent: true}
		}
		a := answeredHere(w.result, w.err)
		r.putWaiter(w)
		return a
	}
	request := rpc.AppendTraced(make([]byte, 0, rpc.TracedHead+rpc.CommandHead+len(c.Body)), span)
	return r.ask(ctx, route, rpc.AppendCommand(request, route.Group, c), deadline)
}

// answeredHere returns the outcome of an attempt at this node's member.
func answeredHere(result []byte, err error) attempt {
	return attempt{result: result, err: err, sent: err != nil && group.OutcomeOf(err) == group.Unknown}
}

func (r *Router) register(ctx context.Context, route cache.Route, deadline time.Time) (uint64, error) {
	if route.Leader == r.ID {
		w := r.takeWaiter()
		var session uint64
		r.Calls.Register(route.Group, func(id uint64, err error) {
			session = id
			w.done(nil, err)
		})
		if err := w.wait(ctx, r.Exec, deadline); err != nil {
			return 0, unanswered(ctx, r.ID, err)
		}
		err := w.err
		r.putWaiter(w)
		return session, err
	}
	a := r.ask(ctx, route, rpc.AppendGroup(nil, rpc.OpRegister, route.Group, nil), deadline)
	return rpc.Number(a.result, a.err)
}
