package group

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Step is one command or query of a transaction. [Operation.On] and [StepJSON] make them. A step must not be in two transactions at the same time.
type Step interface {
	// parts returns the core of the step, and a pointer to its result.
	parts() (*step, any)
}

// A StepOf is a [Step] with a result of type R.
type StepOf[R any] struct {
	core   step
	result R
}

// step is the core of a StepOf.
type step struct {
	operation *operation
	encoded   typedef.Step
	err       error
	toJSON    func(result []byte) ([]byte, error) // nil unless it is from StepJSON
}

// Result returns the step's result once its transaction has succeeded.
func (s *StepOf[R]) Result() R { return s.result }

func (s *StepOf[R]) parts() (*step, any) { return &s.core, &s.result }

// settle gives a step its result, or returns the error for the operation's failure.
func settle(of Step, answer []byte, failure error) (err error) {
	s, result := of.parts()
	setZero(result)
	if s.toJSON == nil || failure != nil {
		return s.operation.decode(s.encoded.Group, answer, failure, result)
	}
	*result.(*[]byte), err = s.toJSON(answer)
	return err
}

// On returns the step that calls this command or query on a group, for [Transact].
func (o *Operation[S, A, R]) On(group string, arg A) *StepOf[R] {
	s := new(StepOf[R])
	s.core.prepare(o.core, group, &arg)
	return s
}

func (s *step) prepare(o *operation, group string, arg any) {
	s.operation, s.encoded = o, typedef.Step{Group: group, Type: o.definition.name, Query: o.info.Query}
	s.encoded.Body, s.err = o.encode(group, arg)
}

// On is [Operation.On] without an argument.
func (o *Operation0[S, R]) On(group string) *StepOf[R] {
	s := new(StepOf[R])
	s.core.prepare(o.core, group, &None{})
	return s
}

// StepJSON returns the step that calls the command or query named op. Its argument and its result are JSON, as in [CallJSON]. The errors are those
// of CallJSON for the type, the operation and the argument.
func StepJSON(ctx context.Context, t Type, group, op string, argument []byte) (*StepOf[[]byte], error) {
	typ := embeddedDefinition(t)
	if typ == nil {
		return nil, fmt.Errorf("type %q: %w", t.TypeName(), ErrNoJSON)
	}
	o := typ.operations[op]
	if o == nil {
		return nil, fmt.Errorf("%w: type %q has no operation %q; %s", ErrUnknownOperation, t.TypeName(), op, choice(typ.describe()))
	}
	payload, err := o.argumentFromJSON(ctx, argument)
	if err != nil {
		return nil, err
	}
	body := append(appendOperation(nil, op), payload...)
	return &StepOf[[]byte]{core: step{
		operation: o, encoded: typedef.Step{Group: group, Type: t.TypeName(), Query: o.info.Query, Body: body},
		toJSON: func(result []byte) ([]byte, error) { return o.resultToJSON(ctx, result) },
	}}, nil
}

// A StepError says which operation has made a transaction fail. Nothing was applied.
type StepError struct {
	Step  int // its position, from 0
	Group string
	Err   error // a [MachineError]
}

// Error names the group, the operation and its error.
func (e *StepError) Error() string { return fmt.Sprintf("group %q: %v", e.Group, e.Err) }

// Unwrap returns Err.
func (e *StepError) Unwrap() error { return e.Err }

// Transact runs commands and queries of several objects as one: all of them or none. Transactions and single calls are strictly serializable: each takes
// effect at one moment between its call and its return. Steps of the same group run in the given order, and each sees what the earlier ones did. Timers,
// effects and messages of the commands begin only if the transaction succeeds.
//
//	paid := debit.On("wallet/ann", 5)
//	err := group.Transact(ctx, node, paid, credit.On("wallet/bob", 5))
//	balance := paid.Result()
//
// If an operation returns an error or panics, the error is a [StepError]. If several would, it is that of the first group by name. [ErrResultLost] means
// that it was applied, and a result cannot be read. All other errors are a [CallError]: [ErrAborted] if a group did not answer within 7 s, and
// [ErrInvalidArgument] for a state machine. The call times out instead if the first group by name does not answer, or if the
// one that decides fails. If the outcome is [Unknown], the transaction goes on without its caller, and is still applied whole or not at all; see [TransactWithKey].
//
// A step can take a key of a unique global index that an earlier step in the list has freed in another object. The
// steps then run one after another, at the cost of [Atomically].
//
// A transaction usually locks all of its groups but one, and returns after two commits in a row. After a conflict it takes one more for each group.
// The commands, timers and linearizable queries of a locked group wait. A step may run several times, and is applied at most once.
// Groups of [OnDemand] types are created, also for a query or if the transaction fails. If the type has commands
// declared with [Operation.Creates], that happens only if one of them is the first step of its group.
//
// A transaction has at most 1024 steps on 64 groups. All steps together count as one command for [Config.MaxCommandBytes], and their results have at most 1 MiB.
func Transact(ctx context.Context, c Caller, steps ...Step) error {
	return transact(ctx, c, nil, steps)
}

// TransactWithKey is [Transact] with a key, as in [WithKey]: any process can repeat it, and gets the first results or [StepError]. The key belongs
// to the first group by name, so repeat it with the same steps. If the steps depend on what you have read, use [AtomicallyWithKey] instead.
// [ErrAborted] and refusals speak only of this call: an earlier call with the
// key whose outcome was [Unknown] may still be applied.
func TransactWithKey(ctx context.Context, c Caller, key string, steps ...Step) error {
	return transact(ctx, c, WithKey(key), steps)
}

func transact(ctx context.Context, c Caller, key CallOption, steps []Step) (err error) {
	all := make(typedef.Steps, len(steps))
	for i, s := range steps {
		core, _ := s.parts()
		if all[i], err = core.encoded, core.err; err != nil {
			return err
		}
	}
	if err := all.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidArgument, err)
	}
	answer, err := c.Command(ctx, all.Groups()[0], typedef.StepsFormat.Append(make([]byte, 0, 128*len(all)), all), key, asTransaction)
	// If an operation has refused, its type has the registered errors. The type also knows what a missing group means.
	if call, ok := err.(*CallError); ok && (errorid.In(err) != "" || errors.Is(err, ErrNoGroup)) {
		if i := slices.IndexFunc(all, func(s typedef.Step) bool { return s.Group == call.Group }); i >= 0 {
			err = settle(steps[i], nil, err)
			if _, answered := err.(*MachineError); answered {
				return &StepError{Step: i, Group: call.Group, Err: err}
			}
		}
	}
	if err != nil {
		return err
	}
	switch o, err := typedef.OutcomeFormat.Decode(answer); {
	case err == nil && o.Failed && o.Step >= 0 && o.Step < len(steps):
		failure := errorid.Attach(&MachineError{Text: string(o.Failure)}, o.Identity())
		return &StepError{Step: o.Step, Group: all[o.Step].Group, Err: settle(steps[o.Step], nil, failure)}
	case err == nil && !o.Failed && len(o.Results) == len(steps):
		for i, s := range steps {
			if failed := settle(s, o.Results[i], nil); failed != nil && err == nil {
				err = lostResult{fmt.Errorf("the transaction was applied, but the result of step %d cannot be delivered: %w", i, failed)}
			}
		}
		return err
	}
	return fmt.Errorf("the answer to a transaction cannot be read: %T must pass on the options of its calls", c)
}

func asTransaction(o calloption.Options) calloption.Options {
	o.Transaction = true
	return o
}
