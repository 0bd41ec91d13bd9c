package grouptest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An Effect is what a command has started with [group.Action.Do].
type Effect struct {
	Name, Key string
	Argument  string // in JSON
}

// Effects returns the pending effects, the oldest first.
func (g *Group) Effects() []Effect {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []Effect
	for _, e := range g.pending() {
		all = append(all, Effect{e.Action, e.Key, g.effectArgument(e)})
	}
	return all
}

func (g *Group) effectArgument(e *timers.Effect) string {
	m, ok := program.Find[interface {
		EffectToJSON(action string, arg []byte) ([]byte, error)
	}](g.typ.NewMachine())
	if !ok {
		return fmt.Sprintf("%q", e.Arg)
	}
	text, err := m.EffectToJSON(e.Action, e.Arg)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// RunEffects runs each pending effect once, the oldest first. Those that succeed are no longer pending. It returns the errors of
// the others. Effects that are started meanwhile wait for the next call. [group.AttemptOf] counts the runs of an effect, and its age goes by
// [Group.Now]. One that gives up runs its command at once, and has no error unless that has one.
func (g *Group) RunEffects(ctx context.Context) error {
	g.mu.Lock()
	due := g.pending()
	maps.DeleteFunc(g.attempts, func(e *timers.Effect, _ int) bool { return !g.isPending(e) })
	g.mu.Unlock()
	var errs []error
	for _, e := range due {
		if err := g.runEffect(ctx, e); err != nil {
			errs = append(errs, fmt.Errorf("effect %s %q: %w", e.Action, e.Key, err))
		}
	}
	return errors.Join(errs...)
}

func (g *Group) runEffect(ctx context.Context, e *timers.Effect) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !g.startEffect(e, cancel) {
		return nil // an effect before it has canceled it
	}
	err := g.checkOrder(e)
	if err == nil {
		err = program.Act(typedef.WithAttempt(ctx, g.nextAttempt(e)), g.typ, g.Caller, g.currentName(), e)
	}
	if r := protocol.GiveUpRequest(e, err); r != nil && ctx.Err() == nil {
		failure := g.giveUp(ctx, e, r)
		if g.endEffect(e, failure == nil); failure != nil {
			return fmt.Errorf("%v: %w", err, failure)
		}
		return nil
	}
	if errors.Is(err, group.ErrWrongType) && g.Caller == group.Caller(g) {
		err = fmt.Errorf("%w (in this test, set Group.Caller to a group of the type that the effect calls)", err)
	}
	if !g.endEffect(e, err == nil) {
		return nil // canceled meanwhile
	}
	return err
}

func (g *Group) nextAttempt(e *timers.Effect) typedef.Attempt {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.attempts[e]++
	return typedef.Attempt{Number: g.attempts[e], Age: g.now.Sub(time.Unix(0, e.Since))}
}

// giveUp proposes the request of an effect that gives up, and returns the error of its command.
func (g *Group) giveUp(ctx context.Context, e *timers.Effect, r *protocol.Request) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fire(); g.ended() || g.live.Effects.Get(e.Number) != e {
		return nil
	}
	if err := g.refuse(ctx, "command", g.live.Name, r.Body, nil); err != nil {
		return err
	}
	g.name("command", r.Body)
	out := g.propose(g.requestItem(r))[0]
	if out.Refusal != nil {
		return out.Refusal
	}
	_, err := protocol.DecodeResult(out.Answer)
	return err
}

// startEffect reports whether an effect is still pending. If it is canceled from now on, that calls cancel.
func (g *Group) startEffect(e *timers.Effect, cancel context.CancelFunc) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isPending(e) {
		return false
	}
	g.running[e] = cancel
	return true
}

// endEffect reports whether an effect is still pending, and removes it if it has succeeded.
func (g *Group) endEffect(e *timers.Effect, succeeded bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, e)
	if !g.isPending(e) {
		return false
	}
	if i := slices.Index(g.left, e); succeeded && i >= 0 {
		g.left = slices.Delete(g.left, i, i+1)
	} else if succeeded {
		g.propose(protocol.Item{Kind: protocol.ItemEffectDone, Body: binary.LittleEndian.AppendUint64(nil, e.Number)})
	}
	return true
}

// pending returns the pending effects, the oldest first.
func (g *Group) pending() []*timers.Effect { return slices.Concat(g.left, g.live.Effects.Ordered()) }

func (g *Group) isPending(e *timers.Effect) bool {
	return g.live.Effects.Get(e.Number) == e || slices.Contains(g.left, e)
}
