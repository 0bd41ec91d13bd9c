package applier

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/raftfleet/raftfleet/internal/effects"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/pending"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// actor is an applier as the effects.Group of its table.
type actor Applier

func (a *actor) Runner() *effects.Runner { return a.node.Effects }

func (a *actor) Leading() uint64 { return a.leads.Load() }

func (a *actor) Names() effects.Names {
	return effects.Names{ID: a.spec.Group, Group: a.spec.Name, Type: a.spec.Type}
}

// A pausingCaller is a Node.Caller that can keep the effects of groups from running. loaded is Spec.Loaded.
type pausingCaller interface {
	EffectsPaused(g ident.GroupID, loaded bool) bool
}

func (a *actor) Paused() bool {
	c, ok := a.node.Caller.(pausingCaller)
	return ok && c.EffectsPaused(a.spec.Group, a.spec.Loaded)
}

func (a *actor) Check(e *pending.Effect) error {
	if k := a.kind.Load(); k != nil && k.Definition != nil {
		return k.Definition.CheckEffect(e.Action, e.Arg)
	}
	return nil
}

func (a *actor) Timeout(action string) time.Duration {
	if k := a.kind.Load(); k != nil && k.Definition != nil {
		return k.Definition.EffectTimeout(action)
	}
	return 0
}

func (a *actor) Act(ctx context.Context, e *pending.Effect) error {
	return rsm.Act(ctx, a.typ, a.node.Caller, e)
}

func (a *actor) Remove(number uint64, done func(error)) {
	a.node.Propose(a.spec.Group, rsm.Item{Kind: rsm.ItemEffectDone, Body: binary.LittleEndian.AppendUint64(nil, number)}, done)
}

// ChangeEffects retries or cancels effects, and returns how many. The member must lead.
func (a *Applier) ChangeEffects(ctx context.Context, c effects.Change) (int, error) {
	return a.effects.Change(ctx, (*actor)(a), c)
}
