package group

import (
	"context"
	"iter"
	"time"
)

// An Operation0 is an [Operation] without an argument.
type Operation0[S, R any] struct{ with *Operation[S, None, R] }

// Command0 is [Command] for a function without an argument.
func Command0[S, R any](d *Definition[S], name string, fn func(*S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{newOperation(d, name, false, onlyState(fn))}
}

// Command0WithMeta is [CommandWithMeta] for a function without an argument.
func Command0WithMeta[S, R any](d *Definition[S], name string, fn func(Meta, *S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{newOperation(d, name, false, withoutArgument(fn))}
}

// Query0 is [Query] for a function without an argument.
func Query0[S, R any](d *Definition[S], name string, fn func(*S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{newOperation(d, name, true, onlyState(fn))}
}

// Query0WithMeta is [QueryWithMeta] for a function without an argument.
func Query0WithMeta[S, R any](d *Definition[S], name string, fn func(Meta, *S) (R, error)) *Operation0[S, R] {
	return &Operation0[S, R]{newOperation(d, name, true, withoutArgument(fn))}
}

// onlyState returns nil if fn is nil.
func onlyState[S, R any](fn func(*S) (R, error)) func(Meta, *S, None) (R, error) {
	if fn == nil {
		return nil
	}
	return func(_ Meta, s *S, _ None) (R, error) { return fn(s) }
}

// withoutArgument returns nil if fn is nil.
func withoutArgument[S, R any](fn func(Meta, *S) (R, error)) func(Meta, *S, None) (R, error) {
	if fn == nil {
		return nil
	}
	return func(m Meta, s *S, _ None) (R, error) { return fn(m, s) }
}

// Call is [Operation.Call] without an argument.
func (o *Operation0[S, R]) Call(ctx context.Context, c Caller, group string, opts ...CallOption) (R, error) {
	return o.with.Call(ctx, c, group, None{}, opts...)
}

// Watch is [Operation.Watch] without an argument.
func (o *Operation0[S, R]) Watch(ctx context.Context, c Caller, group string) iter.Seq2[R, error] {
	return o.with.Watch(ctx, c, group, None{})
}

// Schedule is [Operation.Schedule] without an argument.
func (o *Operation0[S, R]) Schedule(meta Meta, key string, at time.Time) error {
	return o.with.Schedule(meta, key, at, None{})
}

// Cancel is [Operation.Cancel].
func (o *Operation0[S, R]) Cancel(meta Meta, key string) { o.with.Cancel(meta, key) }

// ScheduleEvery is [Operation.ScheduleEvery] without an argument.
func (o *Operation0[S, R]) ScheduleEvery(meta Meta, key string, first time.Time, every time.Duration) error {
	return o.with.ScheduleEvery(meta, key, first, every, None{})
}

// Timers is [Operation.Timers].
func (o *Operation0[S, R]) Timers(meta Meta) ([]Timer, error) { return o.with.Timers(meta) }

// GiveUp is [Operation.GiveUp] without an argument.
func (o *Operation0[S, R]) GiveUp() error { return o.with.GiveUp(None{}) }
