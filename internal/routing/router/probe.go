package router

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// A probe tells a slow leader from a lost one. It asks a node to confirm with a majority that it still leads a group, which waits for no command,
// query or lock. If the node does lead, another attempt would only go to the same node.
type probe struct {
	sent         time.Time
	leads, ended atomic.Bool
}

// probes are those in flight. All calls that wait for a leader share one.
type probes struct {
	mu      sync.Mutex
	byRoute map[cache.Route]*probe
}

// confirmed reports whether the node was leading after the probe was sent. p may be nil.
func (p *probe) confirmed() bool { return p != nil && p.leads.Load() }

// probe returns at once.
func (r *Router) probe(route cache.Route) *probe {
	route = cache.Route{Group: route.Group, Leader: route.Leader}
	all := &r.probes
	all.mu.Lock()
	p, inFlight := all.byRoute[route]
	if !inFlight {
		if all.byRoute == nil {
			all.byRoute = make(map[cache.Route]*probe)
		}
		p = &probe{sent: r.Exec.Now()}
		all.byRoute[route] = p
	}
	all.mu.Unlock()
	if inFlight {
		return p
	}
	end := func(leads bool) {
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.byRoute, route)
		p.leads.Store(leads)
		p.ended.Store(true)
	}
	if !r.Exec.Background(func(ctx context.Context) { end(r.leads(ctx, route, p.sent.Add(attemptTimeout))) }) {
		end(false)
	}
	return p
}

// ReachesLeader reports whether the leader of a group confirms its majority to this node within a time.
func (r *Router) ReachesLeader(ctx context.Context, name string, within time.Duration) bool {
	ctx, cancel := r.Exec.WithTimeout(ctx, within)
	defer cancel()
	route, err := r.Route(ctx, name)
	return err == nil && r.leads(ctx, route, r.Exec.Now().Add(within))
}

func (r *Router) leads(ctx context.Context, route cache.Route, deadline time.Time) bool {
	if route.Leader != r.ID {
		return r.ask(ctx, route, rpc.AppendProbe(nil, route.Group), deadline).err == nil
	}
	w := r.takeWaiter()
	r.Calls.Probe(route.Group, func(_ engine.ReadGrant, err error) { w.done(nil, err) })
	return w.wait(ctx, r.Exec, deadline) == nil && w.err == nil
}
