// Package longpoll lets a command wait until it can succeed, as receive does for a message and acquire for a lock.
//
// The caller's process waits, and the group knows nothing of it: it watches a query, and sends the command when the answer says that the
// command would succeed. So waiting writes nothing to the log. The callers that wait in one process for one group take turns, in the order
// of their arrival. So a message costs at most one vain command for each process, however many wait for it.
package longpoll

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// A Rule says when a command with the argument A and the result R has to wait. V is the result of a query on the same state S.
type Rule[S, A, R, V any] struct {
	Query *group.Operation0[S, V]
	// Blocked reports whether the command would be in vain, and what it would return then. It is false for an argument that is not valid.
	Blocked func(A, V) (R, bool)
	// Missed reports whether the command was in vain, and may succeed later. In exactly these cases, it must call typedef.MarkInVain.
	Missed func(A, R) bool
}

// A Command is a command that can wait.
type Command struct {
	argument reflect.Type
	call     func(ctx context.Context, c caller, name string, command []byte, opts []group.CallOption) ([]byte, error)
}

type commandName struct{ typeName, operation string }

// commands is filled while packages are initialized.
var commands = map[commandName]*Command{}

// Register lets a command of a type wait. Call it in package variables.
func Register[S, A, R, V any](t group.Type, operation string, rule Rule[S, A, R, V]) *Command {
	w := &waiter[S, A, R, V]{Rule: rule, argument: codecOf[A](), result: codecOf[R]()}
	c := &Command{argument: reflect.TypeFor[A](), call: w.call}
	commands[commandName{t.TypeName(), operation}] = c
	return c
}

func codecOf[T any]() *codec.Codec {
	c, err := codec.New(reflect.TypeFor[T](), false)
	if err != nil {
		panic(err) // package group has accepted the type
	}
	return c
}

// Of returns a command of a type if it can wait, and otherwise nil.
func Of(t group.Type, operation string) *Command {
	c := commands[commandName{t.TypeName(), operation}]
	if c == nil {
		return nil
	}
	for _, o := range group.Operations(t) {
		if o.Name == operation && o.ArgumentType == c.argument { // a program may have a type of its own with the same names
			return c
		}
	}
	return nil
}

// Caller returns a caller for this command only, which waits for up to limit. The wait ends in time to answer before the deadline of the
// context. begin may be nil. It is called at most once, before the first wait, and its error ends the call.
//
// A key keeps only one answer. So a command with a key is tentative until the wait is over: if it is in vain, the group stores nothing and
// returns an empty result. Any other result is the key's, and ends the call. The last attempt is always sent, so that a retry gets the same
// result as this call. A command with an id is sent at once, since it repeats one that has waited already.
func (c *Command) Caller(inner group.Caller, limit time.Duration, begin func() error) group.Caller {
	if limit <= 0 {
		return inner
	}
	return caller{inner, c, limit, begin}
}

type caller struct {
	group.Caller
	command *Command
	limit   time.Duration
	begin   func() error
}

func (c caller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	return c.command.call(ctx, c, name, command, opts)
}

// lastLook is the most time that a wait leaves for the answer, before the deadline of its context.
const lastLook = time.Second

// limited returns a context that ends with the wait.
func (c caller) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := c.limit
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		limit = min(limit, left-min(left/4, lastLook))
	}
	return context.WithTimeout(ctx, limit)
}

type waiter[S, A, R, V any] struct {
	Rule[S, A, R, V]
	argument, result *codec.Codec
	lines            lines
}

func (w *waiter[S, A, R, V]) call(ctx context.Context, c caller, name string, command []byte, opts []group.CallOption) (_ []byte, err error) {
	options := calloption.Resolve(opts)
	if !group.CommandID(options.CommandID).IsZero() {
		return c.Caller.Command(ctx, name, command, opts...)
	}
	var arg A
	if err := w.argument.Decode(command[1+len(typedef.Operation(command)):], &arg); err != nil {
		return nil, fmt.Errorf("%w: %w", group.ErrInvalidArgument, err)
	}
	wait, stop := c.limited(ctx)
	defer stop()
	keyed, tried, stored := options.Key != "", false, false
	defer func() {
		if tried && keyed && !stored && err != nil {
			err = inDoubt(name, err)
		}
	}()
	for first := true; ; first = false {
		if err := ctx.Err(); err != nil {
			return nil, &group.CallError{Op: "command", Group: name, Outcome: group.NotProposed, Err: err}
		}
		over := wait.Err() != nil
		state, err := w.Query.Call(ctx, c.Caller, name)
		if err != nil {
			return nil, err
		}
		if vain, blocked := w.Blocked(arg, state); !blocked || over && keyed {
			attempt := opts
			if keyed && !over {
				attempt = append(slices.Clip(opts), tentative)
			}
			answer, err := c.Caller.Command(ctx, name, command, attempt...)
			if err != nil || over || !w.missed(arg, answer, keyed) {
				stored = attempts.OfAnswer(err) == attempts.Answered
				return answer, err
			}
			tried = true
		} else if over {
			return w.result.Append(nil, &vain)
		}
		if first {
			if c.begin != nil {
				if err := c.begin(); err != nil {
					return nil, err
				}
			}
			leave := w.lines.awaitTurn(wait, c.Caller, name)
			defer leave()
		}
		if err := w.awaitChance(wait, c.Caller, name, arg); err != nil {
			return nil, err
		}
	}
}

func tentative(o calloption.Options) calloption.Options { o.Tentative = true; return o }

// inDoubt makes the outcome of a call unknown that fails after a tentative attempt, with an error that its key does not
// store. A client may have sent that attempt twice, and the other copy can still be applied while the key is free.
func inDoubt(name string, err error) error {
	if group.OutcomeOf(err) == group.Unknown {
		return err
	}
	if call, ok := errors.AsType[*group.CallError](err); ok {
		err = call.Err
	} else if _, ran := errors.AsType[*group.MachineError](err); ran { // callers would take that for the answer
		err = errortable.Errorf(errortable.Reason(err), "%v", err)
	}
	return &group.CallError{Op: "command", Group: name, Outcome: group.Unknown, Err: err}
}

func (w *waiter[S, A, R, V]) missed(arg A, answer []byte, keyed bool) bool {
	if keyed {
		return len(answer) == 0
	}
	var result R
	return w.result.Decode(answer, &result) == nil && w.Missed(arg, result)
}

// awaitChance returns nil when the command would succeed, or when ctx has ended.
func (w *waiter[S, A, R, V]) awaitChance(ctx context.Context, c group.Caller, name string, arg A) error {
	if ctx.Err() != nil {
		return nil
	}
	for state, err := range w.Query.Watch(ctx, c, name) {
		if err != nil {
			if deadline, _ := ctx.Deadline(); ctx.Err() == nil && time.Now().Before(deadline) {
				return err
			}
			<-ctx.Done() // another node may notice the deadline first
			break
		}
		if _, blocked := w.Blocked(arg, state); !blocked {
			break
		}
	}
	return nil
}
