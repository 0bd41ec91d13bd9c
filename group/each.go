package group

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/fanout"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Filter selects groups by their names. The zero value selects all.
type Filter struct {
	// Prefix is what the names begin with.
	Prefix string
	// After leaves out the names up to and including this one, in the order of their bytes. Use it to continue a scan.
	After string
	// Used leaves out the groups that were added in bulk and have not begun. Their state is that of a new group.
	Used bool
}

// A Lister is a [Caller] that can list groups, as [Operation.Each] needs it. A fleet.Node is one.
type Lister interface {
	// GroupNames returns the first names that f selects among the groups of a type, or of all types if typeName is empty. They are
	// sorted by their bytes, and include the groups that were added before the call. It returns at most limit names, which is 1 to
	// 1000, and none only if there are none.
	GroupNames(ctx context.Context, typeName string, f Filter, limit int) ([]string, error)
}

// An Answer is the result of a query in one of many groups.
type Answer[R any] struct {
	Group string // its name
	Value R
}

// Each runs a query in every group of the operation's type that f selects, and yields the results in the order of the names.
//
//	for a, err := range balance.Each(ctx, node, group.Filter{Prefix: "wallet/"}) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(a.Group, a.Value)
//	}
//
// This is no snapshot: each group answers at another time. A group that exists all the time is yielded exactly once; one that begins
// or ends meanwhile may be left out. Each holds 1000 names and 16 results at a time, and asks no further ahead than that. It loads
// the groups that are on disk only, and counts as their use, see [OnDemand].RemoveAfter. It creates and begins none.
//
// If one group fails, its error is that of [Operation.Call], the Answer has its name, and the loop can go on. [ErrOverloaded] is
// retried for 5 s first. An error without a name is the last one: ctx has ended, the groups cannot be listed, o is a command
// ([ErrInvalidArgument]), or c is no [Lister] ([errors.ErrUnsupported]). A deadline of ctx is for the whole scan, and a group without
// a leader can use it up. Without one, each query has the time limit of c.
func (o *Operation[S, A, R]) Each(ctx context.Context, c Caller, f Filter, arg A, opts ...CallOption) iter.Seq2[Answer[R], error] {
	return typedAnswers[R](o.core.each(ctx, c, f, &arg, opts))
}

//go:noinline
func typedAnswers[R any](all iter.Seq2[Answer[any], error]) iter.Seq2[Answer[R], error] {
	return func(yield func(Answer[R], error) bool) {
		all(func(a Answer[any], err error) bool { return yield(Answer[R]{a.Group, valueAt[R](a.Value)}, err) })
	}
}

//go:noinline
func (o *operation) each(
	ctx context.Context, c Caller, f Filter, arg any, opts []CallOption,
) iter.Seq2[Answer[any], error] {
	// A group that has ended since it was listed must not answer from the state of a new one.
	opts = slices.Concat(opts, o.definition.typed, []CallOption{func(o calloption.Options) calloption.Options { o.OnDemand = nil; return o }})
	return func(yield func(Answer[any], error) bool) {
		fail := func(err error) error {
			return fmt.Errorf("%s of each group of type %q: %w", o.info.Name, o.definition.name, err)
		}
		lister, lists := c.(Lister)
		query, err := o.argument.Append(appendOperation(nil, o.info.Name), arg)
		switch {
		case !o.info.Query:
			err = fmt.Errorf("%w: it is a command, and Each takes only queries", ErrInvalidArgument)
		case calloption.Resolve(opts).AsOf != 0:
			err = fmt.Errorf("%w: Each knows only the groups that exist now, so it cannot read the past: use fleetctl sql --as-of", ErrInvalidArgument)
		case err != nil:
			err = fmt.Errorf("%w: %w", ErrInvalidArgument, err)
		case !lists:
			err = fmt.Errorf("%w: a %T cannot list groups: use a node, or give it the method of group.Lister", errors.ErrUnsupported, c)
		}
		if err != nil {
			yield(Answer[any]{}, fail(err))
			return
		}
		stray.Read(ctx, "") // the queries run on other goroutines
		source := fanout.Source{
			List: func(ctx context.Context, after string, limit int) ([]string, error) {
				page := f
				page.After = after
				return lister.GroupNames(ctx, o.definition.name, page, limit)
			},
			Ask: func(ctx context.Context, name string) (any, bool, error) {
				answer, err := c.Query(ctx, name, query, opts...)
				// This comes before decode, since a query may return these errors itself.
				gone := errors.Is(err, ErrNoGroup) || errors.Is(err, ErrWrongType)
				gone = gone || typedef.IsUncreated(err)
				result := newValue(o.info.ResultType)
				return result, !gone, o.decode(name, answer, err, result)
			},
			Overloaded: func(err error) bool { return errors.Is(err, ErrOverloaded) },
		}
		for a, err := range source.All(ctx, f.After) {
			if err != nil && a.Group == "" {
				err = fail(err)
			}
			if !yield(Answer[any](a), err) {
				return
			}
		}
	}
}

// Each is [Operation.Each] without an argument.
func (o *Operation0[S, R]) Each(ctx context.Context, c Caller, f Filter, opts ...CallOption) iter.Seq2[Answer[R], error] {
	return typedAnswers[R](o.core.each(ctx, c, f, &None{}, opts))
}
