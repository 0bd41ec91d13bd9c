package engine

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/effects"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/pending"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// actor is a member as the effects.Group of its table.
type actor member

func (a *actor) Runner() *effects.Runner { return a.host.effects }
func (a *actor) Leading() uint64         { return a.leading.Load() }

func (a *actor) Names() effects.Names {
	return effects.Names{ID: a.spec.Group, Group: a.spec.Name, Type: a.spec.Type}
}

// A pausingCaller is a HostConfig.Caller that can keep the effects of groups from running. loaded is Spec.Loaded.
type pausingCaller interface {
	EffectsPaused(g ident.GroupID, loaded bool) bool
}

func (a *actor) Paused() bool {
	c, ok := a.host.caller.(pausingCaller)
	return ok && c.EffectsPaused(a.spec.Group, a.spec.Loaded)
}

func (a *actor) Check(e *pending.Effect) error {
	if k := a.applyState.kind.Load(); k != nil && k.definition != nil {
		return k.definition.CheckEffect(e.Action, e.Arg)
	}
	return nil
}

func (a *actor) Timeout(action string) time.Duration {
	if k := a.applyState.kind.Load(); k != nil && k.definition != nil {
		return k.definition.EffectTimeout(action)
	}
	return 0
}

func (a *actor) Act(ctx context.Context, e *pending.Effect) error {
	return rsm.Act(ctx, a.typ, a.host.caller, e)
}

func (a *actor) Remove(number uint64, done func(error)) {
	a.host.propose(a.spec.Group, rsm.Item{Kind: rsm.ItemEffectDone, Body: appendUint64(nil, number)}, func(_ []byte, err error) { done(err) })
}

// Effects returns what runs the effects of the groups that are led here. A node that closes stops it before it refuses the calls that
// effects make.
func (h *Host) Effects() *effects.Runner { return h.effects }

// ChangeEffects retries or cancels effects of a group, which may have ended, and returns how many. This node's member must lead.
func (h *Host) ChangeEffects(ctx context.Context, g ident.GroupID, c effects.Change) (int, error) {
	if m := h.member(g); m != nil {
		return m.applyState.effects.Change(ctx, (*actor)(m), c)
	}
	if info, ok := h.Info(g); ok && info.Role == consensus.Leader {
		return 0, nil // it is unloaded, so it has none
	}
	return 0, effects.ErrNotLeading
}

// HasEffects reports whether effects of a group are pending, as far as this node's member has applied the log. If a command is
// being applied, it waits a moment for its end, and then returns true.
func (h *Host) HasEffects(g ident.GroupID) bool {
	m := h.member(g)
	if m == nil {
		return false
	}
	if m.lockBriefly() != nil {
		return true
	}
	defer m.applyState.machineMu.RUnlock()
	return m.hasEffects()
}

// hasEffects also counts messages and transactions: they too need a leader that is loaded.
func (m *member) hasEffects() bool {
	return m.applyState.effects.Len() > 0 || m.applyState.ledgerInfo().Errands
}

// busyWithEffects reports whether effects are pending or run.
func (m *member) busyWithEffects() bool { return m.hasEffects() || m.applyState.effects.Runs() > 0 }
