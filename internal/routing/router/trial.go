package router

import (
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

var errUpgrading = fmt.Errorf("%w: %s", group.ErrInvalidArgument, typedef.Upgrading)

// awaitFunctions is AwaitFeature for transaction functions.
func (r *Router) awaitFunctions(ctx context.Context, deadline time.Time) error {
	if r.Versions.FleetHas(feature.TransactionFunctions) {
		return nil
	}
	ctx, cancel := scheduler.WithDeadline(ctx, r.Exec, deadline)
	defer cancel()
	return r.AwaitFeature(ctx, feature.TransactionFunctions, errUpgrading)
}

// AwaitFeature returns the error upgrading unless all nodes have a feature. It waits while this node's copy of the
// catalog is missing or behind, and while a new fleet has not agreed on its version.
func (r *Router) AwaitFeature(ctx context.Context, f feature.Feature, upgrading error) error {
	if r.Versions.FleetHas(f) {
		return nil
	}
	for round := 0; ; round++ {
		switch err := r.CatchUp(ctx); {
		case r.Versions.FleetHas(f):
			return nil
		case err == nil && r.Versions.FleetHas(feature.History):
			return upgrading
		}
		if err := r.Backoff(ctx, round, nil); err != nil {
			return fmt.Errorf("%w; this node does not know the cluster version yet", err)
		}
	}
}

// queryTrial is tryQuery for a typedef.Trial.
func (r *Router) queryTrial(
	ctx context.Context, deadline time.Time, name string, query typedef.Query, o calloption.Options,
	span tracing.Context, tries *int,
) ([]byte, error) {
	t := query.Trial
	if t == nil {
		return nil, fmt.Errorf("%w: this is not a call of group.Atomically", group.ErrInvalidArgument)
	}
	if err := r.awaitFunctions(ctx, deadline); err != nil {
		return nil, err
	}
	if t.Conflict != "" && r.OnConflict != nil {
		r.OnConflict(r.Exec.Now(), t.Conflict)
	}
	if t.Steps.SetToken(o.Token) {
		query.Encoded = t.Query()
	}
	o.Read = calloption.Linearizable
	answer, err := r.tryQuery(ctx, deadline, name, query, o, span, tries)
	if err == nil && r.RunsTwice {
		a, _ := typedef.TrialAnswerFormat.Decode(answer)
		a.Twice = true
		answer = typedef.TrialAnswerFormat.Append(nil, a)
	}
	return answer, err
}

// queryUnused answers for a group that exists and has no members yet. known is false if this node does not have its type.
func (r *Router) queryUnused(name, typeName string, query typedef.Query) (result []byte, known bool, err error) {
	if query.Kind == typedef.TrialQuery {
		return r.Calls.TryNew(name, typeName, query, false)
	}
	return r.Calls.QueryUnused(name, typeName, query.Encoded)
}

// queryAbsent answers for a group that would be created on demand.
func (r *Router) queryAbsent(name string, query typedef.Query, o *calloption.Options) ([]byte, error) {
	if query.Kind != typedef.TrialQuery {
		return r.Calls.QueryNew(name, o.Type, o.OnDemand.Query, query.Encoded)
	}
	result, known, err := r.Calls.TryNew(name, o.Type, query, true)
	if !known {
		return nil, fmt.Errorf("type %q: %w", o.Type, group.ErrUnknownType)
	}
	return result, err
}

// tryHere is queryHere for a trial.
func (r *Router) tryHere(
	ctx context.Context, g ident.GroupID, query typedef.Query, deadline time.Time,
) ([]byte, error) {
	w := r.takeWaiter()
	r.Calls.Try(g, query, ctx.Err, timing.TraceOf(ctx), w.done)
	if err := w.wait(ctx, r.Exec, deadline); err != nil {
		return nil, err
	}
	result, err := w.result, w.err
	r.putWaiter(w)
	return result, err
}
