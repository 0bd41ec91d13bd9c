package group

import (
	"context"
	"fmt"
	"iter"
)

// Watch returns the result of a query, and then each new result after commands have changed it. The argument and the errors
// are those of [Operation.Call], and o must be a query.
//
//	for view, err := range Look.Watch(ctx, node, "room/42", "eve") {
//		if err != nil {
//			return err // ctx has ended, or the group
//		}
//		show(view)
//	}
//
// The first result contains every command that was acknowledged before. Results never go back to an older state, and the
// last one always arrives, also after a change of the leader. In between, a slow receiver gets the newest result and misses
// others. After an error that the query itself returned, which is a [MachineError], the watch goes on. All other errors end it:
// [ErrNoGroup] when the group is removed, and the error of ctx. An error that wraps [ErrInvalidArgument] or
// [ErrUnknownOperation] rejects the call itself, so it ends the watch even if the query has returned it.
//
// If the type is created on demand, see [Definition.OnDemand], the watch does not end with the group. It goes on in the next group of
// the name. While there is none, it yields the result from the state of a new one, or [ErrNotFound]; see
// [Operation.Creates].
//
// The passing of time alone may run the query again, but do not rely on that, see [Meta.Now].
func (o *Operation[S, A, R]) Watch(ctx context.Context, c Caller, group string, arg A) iter.Seq2[R, error] {
	return typedWatch[R](ctx, c, o.core, group, &arg)
}

func typedWatch[R any](ctx context.Context, c Caller, o *operation, group string, arg any) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		query, err := o.encodeWatch(group, arg)
		if err != nil {
			var none R
			yield(none, err)
			return
		}
		c.Watch(ctx, group, query, o.definition.typed...)(func(answer []byte, failure error) bool {
			var result R
			err := o.decode(group, answer, failure, &result)
			return yield(result, err) && (err == nil || failure != nil) // an unreadable result ends the watch
		})
	}
}

func (o *operation) encodeWatch(group string, arg any) ([]byte, error) {
	if !o.info.Query {
		return nil, fmt.Errorf("watch %s of group %q: %w: it is a command, and only queries can be watched",
			o.info.Name, group, ErrInvalidArgument)
	}
	return o.encode(group, arg)
}

// WatchJSON is [Operation.Watch] for the query named op, with its argument and results in JSON. Its errors for a query that
// cannot be called are those of [CallJSON].
func WatchJSON(ctx context.Context, c Caller, t Type, group, op string, body []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		o, query, err := prepareJSON(ctx, t, group, op, body, true)
		if err != nil {
			yield(nil, err)
			return
		}
		for answer, err := range c.Watch(ctx, group, query, o.options()...) {
			var result []byte
			if err != nil {
				err = o.explain(err)
			} else if result, err = o.resultToJSON(ctx, answer); err != nil {
				yield(nil, withoutJSON(group, op, err))
				return
			}
			if !yield(result, err) {
				return
			}
		}
	}
}
