package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// An Attempt describes one call of the function of an [Effect] or a [Consumer].
type Attempt struct {
	// Number counts the calls from 1. It is not stored, so it begins again after a change of the leader or a restart.
	Number int
	// Age is the time from the command that started the effect to the beginning of this call. It goes on through changes of the leader, restarts and
	// restores.
	Age time.Duration
}

// AttemptOf returns the attempt that got ctx. For other contexts it returns zero.
func AttemptOf(ctx context.Context) Attempt { return Attempt(typedef.AttemptOf(ctx)) }

// GiveUp returns an error with which the function of an [Effect] gives up. It may be wrapped. The effect's group then removes the effect and runs this
// command, both in one step. The result of the command is dropped.
//
//	if err != nil && group.AttemptOf(ctx).Age > time.Hour {
//		return undeliverable.GiveUp(address)
//	}
//
// The command is applied exactly once, and not at all if the effect was canceled or replaced, or its group has ended. It may start the effect again. A
// [Consumer] that gives up skips its batch; see [SkipItem] for one item.
//
// Until the command is committed, the effect is pending and can be tried again, for example by the next leader. The attempt counts as an ordinary failure if the
// command fails in an object, if a member's build lacks it in a state machine, or if it belongs to another type.
// In a state machine, an error of the command is only logged.
func (o *Operation[S, A, R]) GiveUp(arg A) error { return o.core.endEffect(&arg, false) }

// Finish hands the result of an [Effect] to this command. The function of the effect must return what Finish returns.
// Its group then removes the effect and runs the command, both in one step.
//
//	receipt, err := bank.Charge(ctx, group.IdempotencyKeyOf(ctx), cents)
//	if err != nil {
//		return err
//	}
//	return paid.Finish(receipt)
//
// The rules of [Operation.GiveUp] apply: the command is applied exactly once, and not at all if the effect was
// canceled or replaced. If the command returns an error in an object, the effect runs again with the same id. So let
// the command record a result that it cannot use, instead of rejecting it.
//
// If the argument exceeds [Config.MaxCommandBytes], or alone is too large for the state that must store it, the effect
// stays pending and is reported. It runs again only if an operator retries it, or if the group elects a leader again.
func (o *Operation[S, A, R]) Finish(arg A) error { return o.core.endEffect(&arg, true) }

// Finish is [Operation.Finish] without an argument.
func (o *Operation0[S, R]) Finish() error { return o.core.endEffect(&None{}, true) }

func (o *operation) endEffect(arg any, finished bool) error {
	end := &typedef.GiveUp{Type: o.definition.name, Command: appendOperation(nil, o.info.Name), Finished: finished}
	if o.info.Query {
		return fmt.Errorf("%v: %w: it is a query", end, ErrInvalidArgument)
	}
	command, err := o.argument.Append(end.Command, arg)
	if err != nil {
		return fmt.Errorf("%v: %w: %w", end, ErrInvalidArgument, err)
	}
	end.Command = command
	return end
}

// NameOf returns the name of the group whose [Effect] or [Consumer] got ctx. After a restore under another name, it
// is the new one. For other contexts it returns "".
func NameOf(ctx context.Context) string { return typedef.GroupOf(ctx) }

// checkGiveUp returns the error of an action. If that gives up into a command of another type, it becomes an ordinary failure.
func checkGiveUp(err error, typeName string) error {
	if g, ok := errors.AsType[*typedef.GiveUp](err); ok && g.Type != typeName {
		return fmt.Errorf("%v: %w: it belongs to type %q, and the effect to type %q", err, ErrInvalidArgument, g.Type, typeName)
	}
	return err
}
