package group

import (
	"context"
	"iter"
	"time"
)

// An Operation0 is an [Operation] without an argument.
type Operation0[S, R any] struct {
	_    [0]*S
	_    [0]*R
	core *operation
}

// Command0 is [Command] for a function without an argument.
func Command0[S, R any](d *Definition[S], name string, fn func(*S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{core: d.core.addOperation(name, false, onlyState(fn))}
}

// Command0WithMeta is [CommandWithMeta] for a function without an argument.
func Command0WithMeta[S, R any](d *Definition[S], name string, fn func(Meta, *S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{core: d.core.addOperation(name, false, withoutArgument(fn))}
}

// Query0 is [Query] for a function without an argument.
func Query0[S, R any](d *Definition[S], name string, fn func(*S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{core: d.core.addOperation(name, true, onlyState(fn))}
}

// Query0WithMeta is [QueryWithMeta] for a function without an argument.
func Query0WithMeta[S, R any](d *Definition[S], name string, fn func(Meta, *S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{core: d.core.addOperation(name, true, withoutArgument(fn))}
}

//go:noinline
func onlyState[S, R any](fn func(*S) (R, error)) operationFunc {
	return operationFunc{(*None)(nil), (*R)(nil), fn == nil, false, func(_ Meta, state, _ any) (any, error) {
		result, err := fn(state.(*S))
		return &result, err
	}}
}

//go:noinline
func withoutArgument[S, R any](fn func(Meta, *S) (R, error)) operationFunc {
	return operationFunc{(*None)(nil), (*R)(nil), fn == nil, true, func(meta Meta, state, _ any) (any, error) {
		result, err := fn(meta, state.(*S))
		return &result, err
	}}
}

// Call is [Operation.Call] without an argument.
func (o *Operation0[S, R]) Call(ctx context.Context, c Caller, group string, opts ...CallOption) (R, error) {
	var result R
	err := o.core.call(ctx, c, group, &None{}, &result, opts)
	return result, err
}

// Watch is [Operation.Watch] without an argument.
func (o *Operation0[S, R]) Watch(ctx context.Context, c Caller, group string) iter.Seq2[R, error] {
	return typedWatch[R](ctx, c, o.core, group, &None{})
}

// Schedule is [Operation.Schedule] without an argument.
func (o *Operation0[S, R]) Schedule(meta Meta, key string, at time.Time) error {
	return o.core.schedule(&meta, key, at, &None{})
}

// Cancel is [Operation.Cancel].
func (o *Operation0[S, R]) Cancel(meta Meta, key string) { o.core.cancel(&meta, key) }

// ScheduleEvery is [Operation.ScheduleEvery] without an argument.
func (o *Operation0[S, R]) ScheduleEvery(meta Meta, key string, first time.Time, every time.Duration) error {
	return o.core.scheduleEvery(&meta, key, first, every, &None{})
}

// Timers is [Operation.Timers].
func (o *Operation0[S, R]) Timers(meta Meta) ([]Timer, error) { return o.core.timers(&meta) }

// GiveUp is [Operation.GiveUp] without an argument.
func (o *Operation0[S, R]) GiveUp() error { return o.core.endEffect(&None{}, false) }
