package applier

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// DoOrDrop is Do, and calls dropped instead if the member ends first.
func (a *Applier) DoOrDrop(f func(*Worker), dropped func()) { a.enqueue(task{do: f, dropped: dropped}) }

// Try serves the trial of a transaction function, see rsm.State.Try. If another member could run an operation that this one cannot, the error is
// the one that a query gets for that.
func (w *Worker) Try(l trial.Leader, now int64, t typedef.Trial) (typedef.TrialAnswer, error) {
	a := (*Applier)(w)
	if !a.state.Ready() {
		return typedef.TrialAnswer{}, a.Ended()
	}
	answer, cause, err := a.state.Try(l, now, t)
	a.reportDrift()
	a.Leadership.tellUsed()
	if cause == nil || err != nil {
		return answer, err
	}
	a.LogPanic(cause)
	a.node.Troubles.NoteUnreadable(a.spec, cause, a.node.Exec.Monotonic())
	if elsewhere := a.events.ExplainQuery(&a.state, t.Steps[len(t.Steps)-1].Body, cause, cause); elsewhere != cause {
		return answer, elsewhere
	}
	return answer, nil
}

// HasQueryHook reports whether the type has the hook OnQuery.
func (a *Applier) HasQueryHook() bool { return a.hooks != nil && a.hooks.OnQuery != nil }

// Tried calls the hook OnQuery, which the type must have, if a trial has answered a new query.
func (qs *Queries) Tried(t *typedef.Trial, encoded []byte) {
	a, err := typedef.TrialAnswerFormat.Decode(encoded)
	if err != nil || t.Mode != typedef.Try || a.Status > typedef.Failed {
		return
	}
	step := &t.Steps[len(t.Steps)-1]
	if !step.Query || step.Role == typedef.Rejected || typedef.ReadQuery(step.Body).Kind == typedef.InquiryQuery {
		return
	}
	if a.Status == typedef.Failed {
		a.Result, err = nil, errorid.Attach(&group.MachineError{Text: string(a.Result)}, errorid.ID(a.Identity))
	}
	qs.a.node.Calls.Run(qs.a.spec.Group, qs.a.spec.Name, &qs.slowQueries, func(slot *watchdog.Slot) {
		slot.Set(watchdog.Hook, []byte("OnQuery"), 0)
		defer qs.a.catchPanic("OnQuery")
		qs.a.hooks.OnQuery(qs.a.spec.Name, step.Body, a.Result, err)
	})
}
