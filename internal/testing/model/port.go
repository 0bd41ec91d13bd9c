package model

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A Port is one way to reach the groups of a target.
type Port struct {
	group.Caller // it is a group.Lister too
	// Add adds a group, and reports whether the name was free.
	Add func(ctx context.Context, name string, replicas int, t group.Type) (bool, error)
	// RetryTimers retries the failed and the failing timers of all groups.
	RetryTimers func(context.Context) error
	// Scan is that of scan.Scanner. It is nil in a target without nodes.
	Scan func(ctx context.Context, s relation.Scan, emit func(relation.Batch) error) error
	// Sleep pauses the caller. It is nil in a target without nodes.
	Sleep func(context.Context, time.Duration)

	node group.Caller // if it is set, edits use it
	web  *web         // if it is set, calls and watches use it
}

var refusals = []struct {
	err     error
	outcome Outcome
}{
	{group.ErrNoGroup, noGroup}, {group.ErrKeyReused, keyReused}, {group.ErrTooManyPending, tooManyPending}, {group.ErrTooManyMessages, tooManySent},
	{group.ErrTooManyKeys, tooManyKeys}, {group.ErrTooManyGroups, tooManyGroups}, {group.ErrOverloaded, overloaded}, {group.ErrPanicked, panicked},
	{group.ErrNoSpace, overloaded},
	{group.ErrStateTooLarge, tooLarge}, {group.ErrCannotEncode, unencodable},
	{group.ErrUnknownOperation, unfit}, {group.ErrInvalidArgument, unfit}, {group.ErrStateMismatch, unfit}, {group.ErrIndexNotReady, unfit},
}

// failed is an error without its wrappers, which differ between the ports.
type failed struct {
	error
	is      func(error) bool
	outcome group.Outcome
	step    int // -1 for none
}

func (f failed) told() Outcome {
	switch {
	case f.outcome == group.Unknown && f.is(group.ErrAborted):
		return "aborted and unknown"
	case f.outcome == group.Unknown:
		return unknown
	case f.is(errOwn) && f.is(quoted):
		return "an error that matches what it only quotes"
	case f.is(errOwn) && f.step >= 0:
		return rejectedIn(f.step)
	case f.is(errOwn):
		return rejected
	case f.is(group.ErrNotFound) && f.outcome == group.Final:
		return notFound.inStep(f.step)
	case f.is(group.ErrExists) && f.outcome == group.Final:
		return objectExists.inStep(f.step)
	case f.is(group.ErrAborted):
		return notDone
	}
	for _, r := range refusals {
		if f.is(r.err) {
			return r.outcome
		}
	}
	if f.outcome == group.NotProposed {
		return notDone
	}
	return Outcome(fmt.Sprint("an error that matches nothing: ", f.error))
}

// told returns what an error tells its caller.
func told(err error) Outcome {
	if f, ok := errors.AsType[failed](err); ok {
		return f.told()
	}
	f := failed{error: err, is: func(target error) bool { return errors.Is(err, target) }, outcome: group.OutcomeOf(err), step: -1}
	if step, ok := errors.AsType[*group.StepError](err); ok {
		f.step = step.Step
	}
	return f.told()
}

// call makes a call, and returns the view of each part.
func (a *App) call(ctx context.Context, p Port, c *Call) (views []string, err error) {
	if c.edits() {
		return a.edit(ctx, p, c)
	}
	if p.web != nil {
		return p.web.call(ctx, c)
	}
	if !c.transaction() {
		var opts []group.CallOption
		if c.key() != "" {
			opts = append(opts, group.WithKey(c.key()))
		}
		answer, err := a.callPart(ctx, p.Caller, c.Parts[0], opts...)
		a.stamped(answer.Stamp)
		return []string{answer.View}, err
	}
	var steps []group.Step
	for _, part := range c.Parts {
		switch ops, name := &a.ops[part.Name.kind()], part.Name.String(); {
		case part.Script != nil:
			steps = append(steps, ops.of(part.Script).On(name, argOf(part.Script)))
		case part.Scrawls:
			steps = append(steps, ops.scrawls.On(name))
		default:
			steps = append(steps, ops.look.On(name))
		}
	}
	if c.key() == "" {
		err = group.Transact(ctx, p.Caller, steps...)
	} else {
		err = group.TransactWithKey(ctx, p.Caller, c.key(), steps...)
	}
	for _, s := range steps {
		answer := s.(*group.StepOf[Answer]).Result()
		a.stamped(answer.Stamp)
		views = append(views, answer.View)
	}
	return views, err
}

// callPart makes one command or query. Only a command gets the options.
func (a *App) callPart(ctx context.Context, c group.Caller, part Part, opts ...group.CallOption) (Answer, error) {
	switch ops, name := &a.ops[part.Name.kind()], part.Name.String(); {
	case part.Script != nil:
		return ops.of(part.Script).Call(ctx, c, name, argOf(part.Script), opts...)
	case part.Peek != nil:
		return ops.tables.callPeek(ctx, c, name, *part.Peek)
	case part.Scrawls:
		return ops.scrawls.Call(ctx, c, name)
	default:
		return ops.look.Call(ctx, c, name)
	}
}

func (a *App) watch(ctx context.Context, p Port, n Name) iter.Seq2[Answer, error] {
	if p.web != nil {
		return p.web.watch(ctx, n)
	}
	return a.ops[n.kind()].look.Watch(ctx, p.Caller, n.String())
}
