package engine

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Timing returns the recorder of this node's slow calls.
func (h *Calls) Timing() *timing.Recorder { return h.appliers.Timing }

// HasOperations reports whether this node has a type whose calls begin with the name of an operation.
func (h *Calls) HasOperations(typeName string) bool { return typedef.Of(h.types[typeName]) != nil }

// lap returns when the present part of an evaluation began, and begins the next one.
func (e *evaluation) lap() (began int64) {
	began, e.at = e.at, scheduler.Elapsed(e.member.host.exec)
	return began
}

// Prepared implements trial.Observer.
func (e *evaluation) Prepared() { e.lap() }

// Fired implements trial.Observer.
func (e *evaluation) Fired(t *timers.Timer, used tables.Usage) {
	began := e.lap()
	e.member.applier.TimerRan(t.Operation, time.Duration(e.at-began), applier.RowsOf(used))
}

// Evaluated implements trial.Observer.
func (e *evaluation) Evaluated(item int, used tables.Usage) {
	began := e.lap()
	e.timed[item] = inflight.Evaluated{Item: e.items[item], Began: began, Ended: e.at, Rows: applier.RowsOf(used)}
}

// longestEvaluation is the time after which an entry takes no more commands. Otherwise slow commands would be answered in ever larger batches, and
// would still run after their deadlines.
const longestEvaluation = 50 * time.Millisecond

// Overdue implements trial.Observer. It is called after the first item.
func (e *evaluation) Overdue() bool { return time.Duration(e.at-e.timed[0].Began) > longestEvaluation }

// reportDropped records a proposal whose caller has given up before its turn. An overloaded node drops very many, so only those count that are
// traced or have waited for a transaction.
func (m *member) reportDropped(p *queue.Proposal) {
	if p.Received == 0 || p.Trace == nil && !p.Locked {
		return
	}
	c := m.applier.DescribeItem(&p.Item)
	c.Unanswered = true
	c.Add(inflight.WaitPhase(p.Locked), time.Duration(m.loop.now()-p.Received))
	m.applier.Report(c, p.Trace)
}

// AfterGrant returns the context for a query that has a grant. It tells the slow log and the trace how long the query has waited.
func (h *Calls) AfterGrant(ctx context.Context, g *ReadGrant) context.Context {
	if g.Record == nil && (g.Member == nil || grantor(*g).spec.Group.IsCatalog()) {
		return ctx
	}
	r, w := h.Timing(), &g.Waits
	queued := time.Duration(scheduler.Elapsed(h.exec) - w.At)
	if !r.Slow(10*(w.Early+w.Quorum+w.Applied+queued)) && timing.ProgressOf(ctx) == nil {
		return ctx
	}
	ctx = r.Waited(ctx, timing.Queue, w.Early)
	ctx = r.Waited(ctx, timing.Quorum, w.Quorum)
	ctx = r.Waited(ctx, inflight.WaitPhase(w.Locked), w.Applied)
	return r.Waited(ctx, timing.Queue, queued)
}

// Waited notes that a query has been in a phase since a monotonic time, see timing.Recorder.Waited.
func (h *Calls) Waited(ctx context.Context, p timing.Phase, since int64) context.Context {
	return h.Timing().Waited(ctx, p, time.Duration(scheduler.Elapsed(h.exec)-since))
}

// noticeableWait is how long a query must have waited for its event loop before that is worth an allocation.
const noticeableWait = time.Millisecond

// timeNew records a query to a group that does not exist, if it was slow. It began at a monotonic time.
func (h *Calls) timeNew(name, typeName string, q []byte, began int64) {
	took := time.Duration(scheduler.Elapsed(h.exec) - began)
	if !h.Timing().Slow(took) {
		return
	}
	c := timing.Call{Kind: timing.Query, Group: name, Type: typeName}
	if h.HasOperations(typeName) {
		c.Operation = timing.Name([]string{typedef.Operation(q)})
	}
	c.Add(timing.Code, took)
	h.Timing().Record(&c)
}
