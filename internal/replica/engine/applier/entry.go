package applier

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

func (a *Applier) applyEntry(t *task) error {
	e := &t.entry
	if e.Index <= a.restored {
		// The machine was restored from a snapshot that contains this entry.
		t.Fail(fmt.Errorf("group %q: %w", a.spec.Name, ErrLeadershipLost))
		return nil
	}
	if e.Index != a.state.Index+1 {
		return fmt.Errorf("entry %d follows %d: the log has a gap", e.Index, a.state.Index)
	}
	switch e.Kind {
	case consensus.EntryCommand:
		if err := a.applyBatch(t); err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
	case consensus.EntryConfig:
		c, err := consensus.DecodeConfiguration(e.Data)
		if err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		a.Leadership.tellMembership(&a.membership, &c)
		a.membership, a.memberIndex = c, e.Index
		fallthrough
	default:
		a.state.Pass(e.Index)
	}
	a.term = e.Term
	a.guard.passed.Store(uint64(watchdog.EndOf(e.Index)))
	a.Snapshots.logBytes.Add(int64(len(e.Data)) + 64)
	return nil
}

func (a *Applier) applyBatch(t *task) error {
	a.current = t
	if t.Batch != nil {
		t.Reached = a.node.now()
	}
	wasObject, cut := a.state.IsObject(), a.state.Cut
	keys := a.node.ChangedKeys.Begin(a.state.Object.Store())
	err := a.state.Apply(t.entry.Index, t.entry.Data, (*outputs)(a))
	if keys != nil {
		a.node.ChangedKeys.End(keys, a.spec.Group, t.entry.Index, err == nil && a.state.Object.Incomplete == nil)
	}
	if a.current = nil; err != nil {
		return err
	}
	a.noteOpened()
	if cut != a.state.Cut {
		a.node.LongCut.Offer(a.spec.Group, cut)
	}
	if !wasObject && a.state.IsObject() {
		a.becameObject()
	}
	if t.followed && a.hooks == nil && !a.state.Ledger.Locked() { // the age of a lock counts from when it is published
		return nil
	}
	life, policy := a.Ledger().Life, a.Ledger().Policy
	defer a.Leadership.tellUsed()
	if a.publish(&a.state); a.hooks != nil && a.Ledger().Life != life {
		a.events.LifeChanged()
	}
	if a.Ledger().Policy != policy {
		a.events.PolicyChanged()
	}
	return nil
}

// outputs is an applier as the rsm.Consumer of its state.
type outputs Applier

// Release starts and stops effects, calls the hook, and answers the caller.
func (o *outputs) Release(out *rsm.Output) {
	a := (*Applier)(o)
	t := a.current
	if s := &a.state; out.Settings || s.Time != a.time.Load() || uint32(s.Rules) != a.rules.Load() {
		a.publishSettings(&a.state)
	}
	if out.Settings {
		a.events.SettingsChanged()
	}
	if out.Last != nil {
		a.Queries.endLife(out.Last)
	}
	if len(out.Started)+len(out.Stopped) > 0 {
		a.Leadership.effects.Apply((*actor)(&a.Leadership), out)
	}
	if out.Checksum {
		a.takeChecksum(t.entry.Index, out.Equal)
	}
	if out.Timer != nil && out.Err != nil {
		a.Leadership.timerFailed(out.Timer.Operation, out.Err)
	}
	if out.Lost != nil && t.reportsLosses() {
		a.Leadership.timersLost(trouble.LostToRemoveAfter, *out.Lost)
	}
	if out.Unkept != nil && t.reportsLosses() {
		a.Leadership.timersLost(trouble.LostToLimit, *out.Unkept)
	}
	if out.Ran {
		a.commandRan(t, out)
	}
	if t.Batch == nil {
		return
	}
	var w *inflight.Waiter
	if i := out.Item; i >= 0 && i < len(t.Waiters) && t.Waiters[i].Done != nil {
		w = &t.Waiters[i]
	}
	a.timeOutput(t.Batch, w, out)
	if w != nil {
		done, err := w.Done, out.Refusal
		if w.Done = nil; err == protocol.ErrAgain {
			err = ErrTransferring // all nodes know that it is worth another try
		}
		done(out.Answer, err)
	}
}

// commandRan tells of a command that has taken effect. Only the leader that ran an object's command knows how that went.
func (a *Applier) commandRan(t *task, out *rsm.Output) {
	if !a.state.IsObject() {
		a.Snapshots.lastRun = t.entry.Index
		a.Leadership.noteUnheard(&out.Run)
		a.Leadership.tellCommand(t.entry.Index, &out.Run)
		return
	}
	if t.Batch == nil {
		return
	}
	if run, ran := t.Runs[out.Item]; ran {
		if run.Timer != nil && run.Err != nil {
			a.Leadership.timerFailed(run.Timer.Operation, run.Err)
			a.Leadership.noteDropped(&run.Run)
			a.node.Troubles.NoteRefused(a.spec, &run.Run, a.node.Exec.Monotonic())
		}
		a.Leadership.noteUnheard(&run.Run)
		a.node.Troubles.NoteBeyondLimit(a.spec, &run.Run, a.node.Exec.Monotonic())
		for i := range run.Steps {
			a.Leadership.tellCommand(t.entry.Index, &run.Steps[i])
		}
		if run.Command != nil {
			a.Leadership.tellCommand(t.entry.Index, &run.Run)
		}
	}
}

// becameObject runs on the apply worker after the entry that made the group an object.
func (a *Applier) becameObject() {
	a.comparable.Store(false) // each change has a checksum
	a.node.Troubles.Set(a.spec, trouble.NotAnObject, "")
	if !a.state.Pristine() {
		a.Snapshots.wanted = append(a.Snapshots.wanted, func(error) {}) // so that no later build runs the commands in the log again
	}
}
