package applier

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// actor is a Leadership as the effects.Group of its table.
type actor Leadership

func (ld *actor) Runner() *effects.Runner { return ld.a.node.Effects }

func (ld *actor) Leading() uint64 { return ld.leads.Load() }

func (ld *actor) Names() effects.Names {
	names := effects.Names{ID: ld.a.spec.Group, Group: ld.a.spec.Name, Type: ld.a.spec.Type}
	if nameOf := ld.a.node.NameOf; nameOf != nil {
		names.Group = nameOf(names.ID, names.Group)
	}
	return names
}

// A pausingCaller is a Node.Caller that can keep the effects of groups from running. loaded is Spec.Loaded.
type pausingCaller interface {
	EffectsPaused(g ident.GroupID, loaded bool) bool
}

func (ld *actor) Paused() bool {
	c, ok := ld.a.node.Caller.(pausingCaller)
	return ok && c.EffectsPaused(ld.a.spec.Group, ld.a.spec.Loaded)
}

func (ld *actor) Check(e *timers.Effect) error {
	if k := atomics.Load(&ld.a.kind); k != nil && k.Definition != nil && e.Action != globalindex.Reserved {
		return k.Definition.CheckEffect(e.Action, e.Arg)
	}
	return nil
}

func (ld *actor) Timeout(action string) time.Duration {
	if k := atomics.Load(&ld.a.kind); k != nil && k.Definition != nil {
		return k.Definition.EffectTimeout(action)
	}
	return 0
}

func (ld *actor) Act(ctx context.Context, e *timers.Effect) error {
	if send := ld.a.node.SendEntries; e.Action == globalindex.Reserved && send != nil {
		return send(ctx, ld.Names(), e.Arg)
	}
	if k := atomics.Load(&ld.a.kind); k != nil {
		if err := upkeep.CheckOrder(k.Definition, e, ld.effects.HasBefore); err != nil {
			return effects.OutOfTurn(err.Error())
		}
		if e.Key == "" && upkeep.IsBatch(k.Definition, e) {
			if err := ld.a.Read(func(s *rsm.State) error { return s.CheckUnkeyed(e) }); err != nil {
				return err
			}
		}
	}
	err := program.Act(ctx, ld.a.typ, ld.a.node.Caller, ld.Names().Group, e)
	r := protocol.GiveUpRequest(e, err)
	if r == nil || ctx.Err() != nil { // it may have given up only because the node stops leading
		return err
	}
	switch failure := ld.finish(ctx, e, r); {
	case ld.neverFits(r.GiveUp().Command, failure):
		return effects.TooLarge(failure.Error())
	case failure != nil:
		return fmt.Errorf("%v: %w", err, failure)
	}
	ld.noteDroppedResult(e)
	return nil
}

// noteDroppedResult logs and counts the result of an effect whose object is gone. It is called once the result has been
// proposed. An object that takes a result removes the effect.
func (ld *actor) noteDroppedResult(e *timers.Effect) {
	dropped := false
	_ = ld.a.Read(func(s *rsm.State) error { // a replica that is stuck or has failed is reported as that
		pending := s.Effects.Get(e.Number)
		dropped = pending != nil && !s.Effects.IsAttached(pending)
		return nil
	})
	if dropped {
		ld.a.node.Troubles.ResultDropped()
		// The log has no limit here, because an operator needs the name of each object.
		ld.a.node.Log.Warn("the result of an effect is dropped, because its object has ended or was rewound",
			"group", ld.Names().Group, "effect", e.Action, "key", e.Key, "id", e.ID())
	}
}

// While a leader hands over its group, it proposes the result of an effect again so often, with such pauses.
const handoverTries, handoverPause = 20, 100 * time.Millisecond

// finish is giveUp, and waits for a transfer of leadership. Another attempt would only repeat the work meanwhile.
func (ld *actor) finish(ctx context.Context, e *timers.Effect, r *protocol.Request) error {
	err := ld.giveUp(ctx, e, r)
	for tries := 0; tries < handoverTries && errors.Is(err, ErrTransferring); tries++ {
		if err = scheduler.Sleep(ctx, ld.a.node.Exec, handoverPause); err == nil {
			err = ld.giveUp(ctx, e, r)
		}
	}
	return err
}

// neverFits reports whether the command that ends an effect has failed because of its own size. A state that is merely
// full may shrink, so then the effect is retried as usual.
func (ld *actor) neverFits(command []byte, failure error) bool {
	if k := atomics.Load(&ld.a.kind); k != nil && k.Definition != nil && errors.Is(failure, group.ErrStateTooLarge) {
		_, limit := k.Definition.Object()
		return len(command) > limit
	}
	return errors.Is(failure, group.ErrCommandTooLarge)
}

var errOlderGiveUp = errors.New("that needs a release after 3 on all nodes: finish the upgrade")

// giveUp proposes the request of an effect that gives up. It returns nil if the effect needs no further attempt.
func (ld *actor) giveUp(ctx context.Context, e *timers.Effect, r *protocol.Request) error {
	if !ld.a.AllNodesKnow(feature.AbandonedEffects) {
		return errOlderGiveUp
	}
	done := make(chan error, 1)
	ld.a.node.Propose(ld.a.spec.Group, protocol.Item{Kind: protocol.ItemRequest, Body: r.Encode()}, func(answer []byte, err error) {
		if errors.Is(err, protocol.ErrEnded) {
			err = nil
		} else if err == nil {
			if _, err = protocol.DecodeResult(answer); err != nil { // in a state machine the effect is gone, so nothing else shows this
				ld.a.node.Limited.Log(slog.LevelWarn, "give up "+ld.a.spec.Type+" "+e.Action, "an effect gave up into a command that failed",
					"group", ld.a.spec.Name, "effect", e.Action, "key", e.Key, "error", quote.Shorten(err.Error(), 2000))
			}
		}
		done <- err
	})
	err, ended := scheduler.Await(ctx, ld.a.node.Exec, done)
	return cmp.Or(ended, err)
}

func (ld *actor) Remove(number uint64, done func(error)) {
	ld.a.node.Propose(ld.a.spec.Group, protocol.Item{Kind: protocol.ItemEffectDone, Body: binary.LittleEndian.AppendUint64(nil, number)}, func(_ []byte, err error) { done(err) })
}

// ChangeEffects retries or cancels effects, and returns how many. The member must lead.
func (ld *Leadership) ChangeEffects(ctx context.Context, c effects.Change) (int, error) {
	return ld.effects.Change(ctx, (*actor)(ld), c)
}

// EffectsWait reports whether the member leads, and none of its effects is tried within some time.
func (ld *Leadership) EffectsWait(least time.Duration) bool {
	return ld.effects.MaySuspend((*actor)(ld), least)
}

// Effects returns the pending effects.
func (ld *Leadership) Effects() *effects.Table { return &ld.effects }

// HasEffects reports whether effects are pending. It also counts messages and transactions, which need a leader too.
func (ld *Leadership) HasEffects() bool {
	return ld.effects.Len() > 0 || ld.a.Ledger().Errands
}
