package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
)

func (m *member) applyEntry(t *applyTask) error {
	a := &m.applyState
	e := &t.entry
	if e.Index <= a.restored {
		// The machine was restored from a snapshot that contains this entry.
		for _, done := range t.waiters {
			done(nil, fmt.Errorf("group %q: %w", m.spec.Name, ErrLeadershipLost))
		}
		return nil
	}
	if e.Index != a.state.Index+1 {
		return fmt.Errorf("entry %d follows %d: the log has a gap", e.Index, a.state.Index)
	}
	switch e.Kind {
	case consensus.EntryCommand:
		if err := m.applyBatch(t); err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
	case consensus.EntryConfig:
		c, err := consensus.DecodeConfiguration(e.Data)
		if err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		m.tellMembership(&a.membership, &c)
		a.membership, a.memberIndex = c, e.Index
		fallthrough
	default:
		a.state.Pass(e.Index)
	}
	a.term = e.Term
	a.guard.passed.Store(uint64(running.EndOf(e.Index)))
	a.logBytes.Add(int64(len(e.Data)) + 64)
	return nil
}

func (m *member) applyBatch(t *applyTask) error {
	a := &m.applyState
	a.task = t
	t.timed.applying(0, m.host.exec)
	wasObject := a.state.IsObject()
	err := a.state.Apply(t.entry.Index, t.entry.Data, (*outputs)(m))
	if a.task = nil; err != nil {
		return err
	}
	if !wasObject && a.state.IsObject() {
		m.becameObject()
	}
	life := a.ledgerInfo().Life
	if a.publish(); m.hooks != nil && a.ledgerInfo().Life != life {
		m.loop.call(m.adoptLife)
	}
	return nil
}

// outputs is a member as the rsm.Consumer of its state.
type outputs member

// Release starts and stops effects, calls the hook, and answers the caller.
func (o *outputs) Release(out *rsm.Output) {
	m := (*member)(o)
	a := &m.applyState
	t := a.task
	if s := &a.state; out.Settings || s.Time != a.time.Load() || uint32(s.Rules) != a.rules.Load() {
		a.publishSettings()
	}
	if out.Settings {
		m.loop.call(m.adoptSettings)
	}
	if out.Last != nil {
		m.endLife(out.Last)
	}
	if len(out.Started)+len(out.Stopped) > 0 {
		a.effects.Apply((*actor)(m), out)
	}
	if out.Checksum {
		m.takeChecksum(t.entry.Index, out.Equal)
	}
	if out.Timer != nil && out.Err != nil {
		m.timerFailed(out.Timer.Operation, out.Err)
	}
	if out.Ran {
		m.commandRan(t, out)
	}
	if i := out.Item; i >= 0 && i < len(t.waiters) {
		done, err := t.waiters[i], out.Refusal
		if t.waiters[i] = nil; err == rsm.ErrAgain {
			err = ErrTransferring // all nodes know that it is worth another try
		}
		done(out.Answer, err)
		t.timed.applying(i+1, m.host.exec)
	}
}

// commandRan tells of a command that has taken effect. Only the leader that ran an object's command knows how that went.
func (m *member) commandRan(t *applyTask, out *rsm.Output) {
	if a := &m.applyState; !a.state.IsObject() {
		a.lastRun = t.entry.Index
		m.noteUnheard(&out.Run)
		m.tellCommand(t.entry.Index, &out.Run)
	} else if run, ran := t.runs[out.Item]; ran {
		if run.Timer != nil && run.Err != nil {
			m.timerFailed(run.Timer.Operation, run.Err)
			m.noteRefused(&run)
		}
		m.noteUnheard(&run)
		m.tellCommand(t.entry.Index, &run)
	}
}

// publishSettings is the part of publish that must be done before a caller gets its answer.
func (a *applyState) publishSettings() {
	s := &a.state
	a.time.Store(s.Time)
	if a.config.Load() != s.Config || a.sealed.Load() != s.Sealed || a.rules.Load() != uint32(s.Rules) {
		if a.config.Swap(s.Config) != s.Config {
			a.reconfigured.Store(true)
		}
		a.sealed.Store(s.Sealed)
		a.rules.Store(uint32(s.Rules))
	}
}

// publish copies what others than the apply worker need to know after an entry, an evaluation or a restore.
func (a *applyState) publish() {
	s := &a.state
	if s.Time != a.time.Load() {
		a.publishSettings()
	}
	now := groupKind{definition: s.Definition(), translates: s.MayTranslate(), object: s.IsObject(), pristine: s.Pristine(), behavior: s.Behavior}
	if was := a.kind.Load(); was == nil || *was != now {
		a.kind.Store(sharedKinds.of(now))
	}
	a.publishTimers()
	a.publishLedger()
}
