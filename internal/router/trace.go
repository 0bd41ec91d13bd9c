package router

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/engine"
	"github.com/raftfleet/raftfleet/internal/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/tracing"
)

// The names of the spans. docs/embedding.md explains them.
const (
	spanCommand = "raftfleet.command"
	spanQuery   = "raftfleet.query"
	spanLeader  = "raftfleet.leader"
	spanCommit  = "raftfleet.commit"
	spanApply   = "raftfleet.apply"
)

// Command replicates a command, see fleet.Node.Command. The call began at the given time of the router's clock.
func (r *Router) Command(ctx context.Context, began time.Time, name string, body []byte, opts ...group.CallOption) ([]byte, error) {
	if r.Tracer == nil {
		return r.command(ctx, began, name, body, opts, tracing.Context{})
	}
	span, end := r.Tracer.Start(ctx, spanCommand, name)
	result, err := r.command(ctx, began, name, body, opts, span)
	end(err)
	return result, err
}

// Query answers a query, see fleet.Node.Query. The call began at the given time of the router's clock.
func (r *Router) Query(ctx context.Context, began time.Time, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	if r.Tracer == nil {
		return r.query(ctx, began, name, query, opts, tracing.Context{})
	}
	span, end := r.Tracer.Start(ctx, spanQuery, name)
	result, err := r.query(ctx, began, name, query, opts, span)
	end(err)
	return result, err
}

// ProposeHere passes a command to this node's member. If the call is traced, it records the spans of the leader.
func (r *Router) ProposeHere(g ident.GroupID, c engine.Proposal, caller tracing.Context, done func([]byte, error)) {
	if r.Tracer == nil || caller == (tracing.Context{}) {
		r.Host.Propose(g, c, done)
		return
	}
	received, times := r.Exec.Now(), new(inflight.Timeline)
	c.Timeline = times
	r.Host.Propose(g, c, func(result []byte, err error) {
		answered := r.Exec.Now()
		done(result, err)
		r.record(caller, g, received, answered, err, times)
	})
}

// TraceReply returns a reply function that also records the span of the leader, if the call is traced.
func (r *Router) TraceReply(g ident.GroupID, caller tracing.Context, reply func([]byte)) func([]byte) {
	if r.Tracer == nil || caller == (tracing.Context{}) {
		return reply
	}
	received := r.Exec.Now()
	return func(answer []byte) {
		answered := r.Exec.Now()
		reply(answer)
		r.record(caller, g, received, answered, nil, new(inflight.Timeline))
	}
}

// record records the spans of a leader in a goroutine, because the program's tracer may block.
func (r *Router) record(caller tracing.Context, g ident.GroupID, received, answered time.Time, err error, times *inflight.Timeline) {
	r.Exec.Background(func(context.Context) {
		info, _ := r.Host.Info(g)
		s := tracing.Span{Name: spanLeader, Node: r.Name, Group: info.Name, Serves: true, Start: received, End: answered, Err: err}
		leader := r.Tracer.Record(caller, s)
		s.Serves, s.Err = false, nil
		if !times.Committed.IsZero() {
			s.Name, s.Start, s.End = spanCommit, times.Appended, times.Committed
			r.Tracer.Record(leader, s)
		}
		if !times.Applying.IsZero() {
			s.Name, s.Start, s.End = spanApply, times.Applying, answered
			r.Tracer.Record(leader, s)
		}
	})
}
