package router

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The names of the spans. Package fleetotel explains them.
const (
	spanCommand     = "raftfleet.command"
	spanQuery       = "raftfleet.query"
	spanTransaction = "raftfleet.transaction"
	spanTrial       = "raftfleet.trial"
	spanConflict    = "raftfleet.conflict"
	spanHold        = "raftfleet.hold"
	spanLeader      = "raftfleet.leader"
	spanCommit      = "raftfleet.commit"
)

var spanOfPhase = [...]string{
	timing.Queue: "raftfleet.queue", timing.Lock: "raftfleet.lock", timing.Code: "raftfleet.apply",
	timing.Disk: "raftfleet.disk", timing.Quorum: "raftfleet.quorum",
}

// Command replicates a command, see fleet.Node.Command. The call began at the given time of the router's clock.
func (r *Router) Command(ctx context.Context, began time.Time, name string, body []byte, opts ...group.CallOption) ([]byte, error) {
	if r.Tracer == nil {
		return r.command(ctx, began, name, body, opts, tracing.Context{})
	}
	span, end := r.startSpan(ctx, spanCommand, name, body, calloption.Resolve(opts))
	result, err := r.command(ctx, began, name, body, opts, span)
	end(err)
	return result, err
}

// Query answers a query, see fleet.Node.Query. The call began at the given time of the router's clock.
func (r *Router) Query(ctx context.Context, began time.Time, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	return r.QueryDecoded(ctx, began, name, typedef.ReadQuery(query), opts...)
}

// QueryDecoded is Query for a caller that has decoded the query already.
func (r *Router) QueryDecoded(
	ctx context.Context, began time.Time, name string, query typedef.Query, opts ...group.CallOption,
) ([]byte, error) {
	if r.Tracer == nil {
		return r.query(ctx, began, name, query, opts, tracing.Context{})
	}
	span, end := r.startQuerySpan(ctx, name, query, calloption.Resolve(opts))
	if span != (tracing.Context{}) { // in case this node's member answers
		ctx = timing.WithTrace(ctx, func(c *timing.Call) {
			from := r.Exec.Now().Add(-c.Took())
			r.Exec.Background(func(context.Context) { r.recordSteps(span, from, c) })
		})
	}
	result, err := r.query(ctx, began, name, query, opts, span)
	end(err)
	return result, err
}

func (r *Router) startSpan(ctx context.Context, span, name string, body []byte, o calloption.Options) (tracing.Context, func(error)) {
	_, operation := r.describe(name, body, &o)
	return r.Tracer.Start(tracing.WithOperation(ctx, operation), span, name)
}

// startQuerySpan begins the span of a query or trial. If a trial reports a conflict, a span without duration marks that first.
func (r *Router) startQuerySpan(
	ctx context.Context, name string, query typedef.Query, o calloption.Options,
) (tracing.Context, func(error)) {
	t := query.Trial
	if t == nil {
		return r.startSpan(ctx, spanQuery, name, query.Encoded, o)
	}
	if t.Conflict != "" {
		_, end := r.Tracer.Start(tracing.WithAttempt(ctx, t.Attempt), spanConflict, quote.Short(t.Conflict, catalog.MaxName))
		end(nil)
	}
	return r.Tracer.Start(tracing.WithOperation(ctx, t.Operation()), spanTrial, name)
}

// TraceTransaction begins the span of a transaction, or of steps that manage holds, and returns the context for its requests. The caller must call end.
func (r *Router) TraceTransaction(ctx context.Context, name string, holds bool) (_ context.Context, end func(error)) {
	if r.Tracer == nil {
		return ctx, func(error) {}
	}
	kind := spanTransaction
	if holds {
		kind = spanHold
	}
	span, end := r.Tracer.Start(ctx, kind, name)
	return tracing.WithParent(ctx, span), end
}

// ProposeHere passes a command to this node's member. If the call is traced, it records the spans of the leader.
func (r *Router) ProposeHere(g ident.GroupID, c engine.Proposal, caller tracing.Context, done func([]byte, error)) {
	if r.Tracer == nil || caller == (tracing.Context{}) {
		r.Calls.Propose(g, c, done)
		return
	}
	v := &visit{router: r, caller: caller, group: g, received: r.Exec.Now()}
	begins := c.Request && len(c.Body) > 0 && protocol.RequestKind(c.Body[0]) == protocol.RequestBegin
	c.Trace, c.Span = v.call.Store, caller
	r.Calls.Propose(g, c, func(result []byte, err error) {
		if begins && err == nil {
			r.passOnTrace(caller, result)
		}
		answered := r.Exec.Now()
		done(result, err)
		v.record(answered, err)
	})
}

// passOnTrace lets the requests to the other objects of a transaction join its trace. The courier cannot see the transaction yet, because the
// entry that begins it is still being applied.
func (r *Router) passOnTrace(caller tracing.Context, result []byte) {
	body, _ := protocol.DecodeResult(result)
	if a, err := protocol.DecodeAnswer(body); err == nil && a.Status == protocol.StatusPending && len(a.Body) == len(protocol.ID{}) {
		r.Transactions.Put(protocol.ID(a.Body), caller)
	}
}

// TraceQuery returns the context and the reply function for a query from another node. If the call is traced, they record the spans of the leader.
func (r *Router) TraceQuery(g ident.GroupID, caller tracing.Context, reply func([]byte)) (context.Context, func([]byte)) {
	if r.Tracer == nil || caller == (tracing.Context{}) {
		return context.Background(), reply
	}
	v := &visit{router: r, caller: caller, group: g, received: r.Exec.Now()}
	return timing.WithTrace(context.Background(), v.call.Store), func(answer []byte) {
		answered := r.Exec.Now()
		reply(answer)
		v.record(answered, nil)
	}
}

// A visit is one attempt of a traced call at the leader.
type visit struct {
	router   *Router
	caller   tracing.Context
	group    ident.GroupID
	received time.Time
	call     atomic.Pointer[timing.Call] // nil if the attempt was refused
}

// record records the spans in a goroutine, because the program's tracer may block.
func (v *visit) record(answered time.Time, err error) {
	r, c := v.router, v.call.Load()
	r.Exec.Background(func(context.Context) {
		if c == nil {
			info, _ := r.Directory.Info(v.group)
			c = &timing.Call{Group: info.Name}
		}
		s := r.span(spanLeader, c, v.received, answered)
		s.Serves, s.Err = true, err
		r.recordSteps(r.Tracer.Record(v.caller, s), v.received, c)
	})
}

func (r *Router) span(name string, c *timing.Call, start, end time.Time) tracing.Span {
	return tracing.Span{Name: name, Node: r.Name, Group: c.Group, Operation: c.Operation, Start: start, End: end}
}

// recordSteps records a span for each step of a call. The waits of a command for the disk and the quorum are below one for its commit.
func (r *Router) recordSteps(parent tracing.Context, at time.Time, c *timing.Call) {
	reads := c.Kind == timing.Query || c.Kind == timing.Trial
	commits := func(p timing.Phase) bool { return !reads && (p == timing.Disk || p == timing.Quorum) }
	var committing time.Duration
	for _, step := range c.Steps {
		if commits(step.Phase) {
			committing += step.Took
		}
	}
	var commit tracing.Context
	rows := c.Rows
	for _, step := range c.Steps {
		s, above := r.span(spanOfPhase[step.Phase], c, at, at.Add(step.Took)), parent
		if commits(step.Phase) {
			if commit == (tracing.Context{}) {
				commit = r.Tracer.Record(parent, r.span(spanCommit, c, at, at.Add(committing)))
			}
			above = commit
		}
		if step.Phase == timing.Code {
			s.RowsRead, s.RowsWritten, s.RowsFromDisk = rows.Read, rows.Written, rows.Disk
			rows = timing.Rows{} // a later step is a hook
		}
		r.Tracer.Record(above, s)
		at = s.End
	}
}
