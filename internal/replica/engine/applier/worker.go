package applier

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Worker is an applier as its apply worker sees it. It must not be kept beyond the function that gets it.
type Worker Applier

// Do runs f on the apply worker after the entries that were committed before, unless the member has ended.
func (a *Applier) Do(f func(*Worker)) { a.enqueue(task{do: f}) }

// Between is like Do, and returns the answer of f.
func Between[T any](ctx context.Context, a *Applier, f func(*Worker) (T, error)) (T, error) {
	return workers.Await(ctx, a.node.Exec, func(done func(T, error)) {
		var none T
		a.enqueue(task{do: func(w *Worker) { done(f(w)) }, dropped: func() { done(none, a.Ended()) }})
	})
}

// State returns the state. Call Publish after a change.
func (w *Worker) State() *rsm.State { return &w.state }

// Publish lets other goroutines know what has changed.
func (w *Worker) Publish() { w.publish(&w.state) }

// ReportDrift records how the stored object differs from the type.
func (w *Worker) ReportDrift() { (*Applier)(w).reportDrift() }

// Awaited returns how many callers wait for later indexes.
func (w *Worker) Awaited() int { return len(w.awaited) }

// Evaluate runs the items of an object's next entry, see rsm.State.EvaluateAs.
func (w *Worker) Evaluate(l trial.Leader, now int64, items []protocol.Item) (*trial.Evaluation, error) {
	done, err := w.state.EvaluateAs(l, now, items, w.hooks != nil && w.hooks.OnCommand != nil)
	w.Publish()
	w.ReportDrift()
	return done, err
}
