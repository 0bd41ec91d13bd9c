package applier

import (
	"log/slog"
	"math"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// LogPanic logs the stack if a command or query of an object has panicked.
func (a *Applier) LogPanic(err error) { a.node.LogPanic(a.spec.Type, a.spec.Name, err) }

// LogPanic is Applier.LogPanic for any group.
func (n *Node) LogPanic(typeName, name string, err error) {
	if p, ok := err.(*program.Panic); ok {
		n.Limited.Log(slog.LevelError, "panic "+typeName+" "+p.Operation, "an operation panicked; only its call fails", "group", name, "operation", p.Operation, "panic", p.Value, "stack", string(p.Stack))
	}
}

// timerFailed logs and counts a timer whose command has failed. Only the leader does.
func (ld *Leadership) timerFailed(operation string, err error) {
	if ld.a.leading {
		ld.a.node.Troubles.TimerFailed()
		ld.a.node.Limited.Log(slog.LevelWarn, "timer "+ld.a.spec.Type+" "+operation, "the command of a timer failed", "group", ld.a.spec.Name, "operation", operation, "error", err)
	}
}

// noteDropped is called after the result of a timer that has failed in an object.
func (ld *Leadership) noteDropped(run *protocol.Run) {
	t, s := run.Timer, &ld.a.state
	if feature.FailedTimers.In(s.Rules) || s.Timers.Get(t.Operation, t.Key) != nil {
		return
	}
	last := timers.Failure{Error: quote.Shorten(run.Err.Error(), timers.MaxErrorBytes)}
	ld.timersLost(trouble.LostToUpgrade, timers.Sample{Timers: 1, Operation: t.Operation, Key: t.Key, Failure: last})
}

// reportsLosses reports whether this member has committed the entry as the leader, which may be the one after the
// entry's proposer. A leader that steps down just as it commits knows only that the entry is its own. So a loss is
// rather reported twice than never.
func (t *task) reportsLosses() bool { return t.leads || t.Batch != nil }

// timersLost reports failed timers that are gone although nobody has chosen that.
func (ld *Leadership) timersLost(cause trouble.LossCause, lost timers.Sample) {
	a := ld.a
	a.node.Troubles.TimersLost(cause, lost.Timers)
	if a.node.OnTimersLost != nil {
		a.node.OnTimersLost(a.spec.Name, cause, lost)
	}
}

// noteUnheard logs and counts the error of a message that nobody else learns of. Only the leader does.
func (ld *Leadership) noteUnheard(run *protocol.Run) {
	if run.Unheard && run.Err != nil && ld.a.leading {
		ld.a.node.Troubles.MessageFailed()
		operation := typedef.Operation(run.Command)
		ld.a.node.Limited.Log(slog.LevelWarn, "message "+ld.a.spec.Type+" "+operation,
			"the command of a message failed, and is not retried; a sender learns of that only with group.Ask",
			"group", ld.a.spec.Name, "operation", operation, "error", run.Err)
	}
}

// reportUnknownFields reports the fields that a state machine has lost with its restore. That stays reported when a later snapshot lacks them.
func (a *Applier) reportUnknownFields() {
	s := &a.state
	unknown, missing := s.UnknownFields()
	// Before its first batch, a group has only what the constructor gave it. The time alone does not tell: it stays while the leader's clock is behind.
	constructed := s.Time == a.spec.Created && !feature.Behaviors.In(s.Rules) && !a.spec.Loaded
	if len(unknown) == 0 || constructed {
		return
	}
	detail := strings.Join(unknown, ", ")
	if len(missing) > 0 {
		detail += " (and not " + strings.Join(missing, ", ") + ")"
	}
	a.node.Troubles.Set(a.spec, trouble.FieldsDropped, detail)
	a.node.Limited.Log(slog.LevelWarn, "fields "+a.spec.Type, "a snapshot has fields that this build lacks; the next snapshot drops them", "group", a.spec.Name, "type", a.spec.Type, "fields", detail)
}

// reportDrift records how the stored object differs from the type. The caller holds machineMu.
func (a *Applier) reportDrift() {
	drift := a.state.Object.Drift()
	if atomics.Load(&a.drift) == drift && (drift != nil || !a.node.Troubles.Any()) {
		return
	}
	atomics.Store(&a.drift, drift)
	var refused, carried string
	switch {
	case drift == nil:
	case drift.Commands != nil:
		refused = drift.Detail
	default:
		carried = drift.Detail
	}
	a.node.Troubles.Set(a.spec, trouble.StateMismatch, refused)
	a.node.Troubles.Set(a.spec, trouble.FieldsCarried, carried)
}

// ExamineTables records the findings about the tables of a state. A consumer counts as behind if an item from before the given time waits for it.
func (a *Applier) ExamineTables(s *rsm.State, before int64) {
	a.node.Troubles.SetFindings(a.spec.Group, trouble.Examine(s, before, a.node.Now().UnixNano()))
}

// ExamineAsleep runs on the event loop of a leader that sleeps. It keeps any lag of a consumer, since that grows older meanwhile.
func (a *Applier) ExamineAsleep() {
	wanted := a.DeclaresTables()
	if !wanted {
		a.ReadTables(0, func(s *rsm.State) {
			if wanted = s.Object.Rows().Total().Rows > 0; !wanted {
				a.node.Troubles.SetFindings(a.spec.Group, nil)
			}
		})
	}
	if wanted {
		a.Do(func(w *Worker) { a.ExamineTables(w.State(), math.MaxInt64) })
	}
}
