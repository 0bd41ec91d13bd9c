package group

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// An Action is something that a group does outside of its state: it sends a mail, or calls another group. Commands of state S
// start it with an argument of type A. It is safe for concurrent use.
type Action[S, A any] struct {
	_    [0]func(*S, *A)
	core *effect
}

// effect is the core of an Action.
type effect struct {
	typeName   string
	name       string
	fn         func(context.Context, Caller, string, any) error
	argument   *codec.Codec
	timeout    time.Duration // of an attempt, 0 for none
	mustBeOpen func()
}

// Effect adds an action to a type. Commands must not act on the world themselves, since they may run more than once
// or without being committed; they call [Action.Do] instead. fn then runs on the node that leads the group, after the
// command is committed.
//
// fn runs at least once. It is called again, after a pause that grows to about 1 min, until it returns nil or a command cancels it,
// and also after a change of the leader or a restart. Pass [IdempotencyKeyOf] on to whoever must not act twice. The
// id is the same in all these calls too, and no other effect has it, but a command that runs again after a restore
// starts an effect with a new id.
//
// The context ends when the effect is canceled or the node stops leading; two nodes may
// run the same effect for a short time. fn may call groups through the [Caller]. [NameOf] tells it the name of its
// group, and [AttemptOf] for how long it has tried. [Operation.Finish] hands its result to a command, and
// [Operation.GiveUp] its failure.
//
// A node runs 256 effects of an action at a time, and groups take turns. Beyond these, each group can run 4, up to 1024 in all. Others wait,
// so fn should give up when nobody answers: see [Action.Timeout].
//
// An effect waits while the leader's build lacks its action, or a field of its argument: see [Action.Renamed].
//
// Call Effect in package variables. It panics like [Command].
//
//go:noinline
func Effect[S, A any](d *Definition[S], name string, fn func(ctx context.Context, c Caller, id string, arg A) error) *Action[S, A] {
	run := func(ctx context.Context, c Caller, id string, arg any) error { return fn(ctx, c, id, *arg.(*A)) }
	return &Action[S, A]{core: d.core.addEffect(name, typeAt((*A)(nil)), fn == nil, run)}
}

func (d *definition) addEffect(
	name string, argument reflect.Type, missing bool, fn func(context.Context, Caller, string, any) error,
) *effect {
	a := &effect{typeName: d.name, name: name, fn: fn, mustBeOpen: d.mustBeOpen}
	err := checkDefinition(name, maxOperationName, missing)
	if err == nil {
		if a.argument, err = codec.New(argument, false); err != nil {
			err = fmt.Errorf("the argument cannot be encoded: %w", err)
		}
	}
	if err == nil && d.actions[name] != nil {
		err = errors.New("the type already has an effect of this name")
	}
	if err != nil {
		panic(fmt.Sprintf("group: effect %q of type %q: %v", name, d.name, err))
	}
	d.mustBeOpen()
	d.actions[name] = a
	return a
}

// Timeout limits each attempt: its context ends after d. If the function then returns an error, the effect is tried again as after any
// other failure. A function that ignores its context is not stopped. By default there is no limit.
//
// Call it where the action is defined. It returns a, and panics if d is not positive or the type is in use.
func (a *Action[S, A]) Timeout(d time.Duration) *Action[S, A] {
	a.core.setTimeout(d)
	return a
}

func (a *effect) setTimeout(d time.Duration) {
	a.mustBeOpen()
	if d <= 0 {
		panic(fmt.Sprintf("group: effect %q of type %q: Timeout is %s: give a positive duration", a.name, a.typeName, d))
	}
	a.timeout = d
}

// Do starts the action after this command is committed. Call it inside a command, with its Meta. key tells the effects of an
// action apart: a new one replaces the pending one with the same key. [IdempotencyKeyOf] is derived from it, so an
// action that uses that function needs a new key for each piece of work.
//
// A group can have 10 000 pending effects, with 64 MiB of arguments. The error for more is [ErrTooManyPending]. A key has at most
// 200 bytes.
func (a *Action[S, A]) Do(meta Meta, key string, arg A) error { return a.core.do(&meta, key, &arg) }

func (a *effect) do(meta *Meta, key string, arg any) error {
	if err := checkPending(meta, a.typeName, key); err != nil {
		return fmt.Errorf("effect %s: %w", a.name, err)
	}
	b, err := a.argument.Under(meta.Rules).Append(nil, arg)
	if err != nil {
		return meta.cannotEncode(fmt.Errorf("effect %s: %w: %w", a.name, ErrInvalidArgument, err))
	}
	return meta.command().Outbox.Do(a.name, key, b)
}

// Cancel removes the pending effect with the key, if there is one. It may have acted already. Call it like Do.
func (a *Action[S, A]) Cancel(meta Meta, key string) { a.core.cancel(&meta, key) }

func (a *effect) cancel(meta *Meta, key string) {
	meta.mustBeInCommand("cancel an effect")
	meta.command().Outbox.CancelEffect(a.name, key)
}

func (a *effect) attemptLimit() time.Duration { return a.timeout }

func (a *effect) act(ctx context.Context, c Caller, id string, arg []byte) error {
	v, err := a.readArgument(arg)
	if err != nil {
		return err
	}
	ctx = context.WithValue(ctx, runningEffect{}, a)
	if a.timeout == 0 {
		return a.fn(ctx, c, id, v)
	}
	attempt, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	err = a.fn(attempt, c, id, v)
	if err != nil && attempt.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("effect %s: its timeout of %s is over: %w", a.name, a.timeout, err)
	}
	return err
}

func (a *effect) argumentToJSON(arg []byte) ([]byte, error) {
	if err := a.check(arg); err != nil {
		return nil, err
	}
	return toJSON(a.argument, arg)
}

// An action is an effect or a consumer.
type action interface {
	attemptLimit() time.Duration
	check(arg []byte) error
	argumentToJSON(arg []byte) ([]byte, error)
	act(ctx context.Context, c Caller, id string, arg []byte) error
}
