package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

func (r *Router) query(
	ctx context.Context, began time.Time, name string, query typedef.Query, opts []group.CallOption, span tracing.Context,
) ([]byte, error) {
	o := calloption.Resolve(opts)
	tries, try := 0, (*Router).tryQuery
	o.AsOf = cmp.Or(query.At, o.AsOf) // a client sends the time inside the query
	if o.AsOf != 0 {
		try = (*Router).queryPast
	} else if query.Kind == typedef.TrialQuery {
		try = (*Router).queryTrial
	}
	result, err := try(r, ctx, r.deadlineFrom(ctx, began), name, query, o, span, &tries)
	r.noteRetries(began, name, query.Encoded, &o, ending{timing.Query, query.Trial, tries, tries > 1, err})
	if err == nil {
		return result, nil
	}
	var answered *group.MachineError
	if errors.As(err, &answered) {
		return nil, err
	}
	return nil, &group.CallError{Op: "query", Group: name, Attempts: tries, Outcome: ReadOutcome(err), Err: r.withNames(err)}
}

func (r *Router) tryQuery(
	ctx context.Context, deadline time.Time, name string, query typedef.Query, o calloption.Options,
	span tracing.Context, tries *int,
) ([]byte, error) {
	avoid := backoff{exec: r.Exec, end: deadline}
	between := ctx                // the context for what happens between attempts
	var last error                // of the round before, until this one has made an attempt
	for rounds := 1; ; rounds++ { // also those that found nobody to ask
		var result []byte
		route, err := r.findRoute(ctx, name, &avoid)
		if err == nil {
			err = cmp.Or(ctx.Err(), r.checkType(ctx, name, route, o.Type, &avoid))
		}
		if err == nil && route.Group == 0 && o.AsOf != 0 {
			return nil, history.ErrAbsent
		}
		if err == nil && route.Group == 0 {
			if result, known, err := r.queryUnused(name, route.Type, query); known {
				return result, err
			}
			route, err = r.routeAvoiding(ctx, name, &avoid) // only other nodes know the type
		}
		if err == nil {
			*tries++
			last = nil
			result, err = r.queryOnce(ctx, route, query, o, span, rounds, avoid.attemptDeadline(deadline), deadline)
			if err == nil {
				o.NoteLeader(route.Leader)
				return result, nil
			}
			if _, answered := errors.AsType[*group.MachineError](err); answered {
				return nil, err
			}
			avoid.note(route, err)
			r.learn(name, route, err)
		}
		if rounds == 1 {
			var cancel context.CancelFunc
			between, cancel = avoid.limit(ctx)
			defer cancel()
		}
		if errors.Is(err, group.ErrNoGroup) && o.OnDemand != nil {
			// The catalog's leader has confirmed it during this query, see groupNamed.
			if err = r.mayReadNew(between, name, o.Type, err); err == nil {
				return r.queryAbsent(name, query, &o)
			}
		}
		if o.Read != calloption.Local {
			err = r.unlessHalted(between, name, err)
		}
		if !Retriable(err) || o.Read == calloption.Local && !passesLocally(err) {
			return nil, withRefusal(name, err, last)
		}
		last = err
		if err := avoid.yield(ctx, rounds-1, false, err); err != nil {
			return nil, err
		}
		if r.Exec.Now().After(deadline) {
			return nil, fmt.Errorf("%w; last: %w", context.DeadlineExceeded, noLeader(name, err))
		}
		if e := r.Backoff(between, avoid.level(rounds, err), err); e != nil {
			return nil, fmt.Errorf("%w; last: %w", e, noLeader(name, err))
		}
	}
}

// passesLocally reports whether a Local query should be repeated. A member that has stopped is about to leave this node, or to be replaced.
func passesLocally(err error) bool {
	return errors.Is(err, protocol.ErrEnded) || errors.Is(err, applier.ErrBusy) || errors.Is(err, engine.ErrStopped)
}

// queryOnce waits until deadline for another node to show that it leads. It waits for an answer until end, when the call ends.
func (r *Router) queryOnce(
	ctx context.Context, route cache.Route, query typedef.Query, o calloption.Options, span tracing.Context, round int,
	deadline, end time.Time,
) ([]byte, error) {
	// A context with a deadline is costly. A member limits its own wait for a command, which is enough in the first round of a local query.
	limited := o.Read == calloption.Linearizable || o.Read == calloption.Local && round == 1 && r.Timeout >= r.Calls.StuckAfter()
	if _, own := ctx.Deadline(); !own && !limited {
		var cancel context.CancelFunc
		ctx, cancel = scheduler.WithDeadline(ctx, r.Exec, end)
		defer cancel()
	}
	switch o.Read {
	case calloption.Local:
		result, err := r.Calls.QueryLocal(ctx, route.Group, query)
		if errors.Is(err, group.ErrNoMember) {
			err = fmt.Errorf("%w: ask without the Local option", err)
		}
		return result, err
	case calloption.Stale:
		if _, here := r.Directory.Info(route.Group); here {
			if result, err := r.queryStale(ctx, route, query, o.MaxStale, deadline); !needsLeader(err) {
				return result, err
			}
		}
	case calloption.AnyMember:
		if _, here := r.Directory.Info(route.Group); here && route.Leader != r.ID {
			if result, err := r.queryFollower(ctx, route, query, deadline); !needsLeader(err) {
				return result, err
			}
		}
	}
	if route.Leader == r.ID && query.Kind == typedef.TrialQuery {
		return r.tryHere(ctx, route.Group, query, end)
	} else if route.Leader == r.ID {
		return r.queryHere(ctx, route.Group, query, end)
	}
	a := r.forwardQuery(ctx, route, query.Encoded, span, deadline, end)
	if a.err != nil {
		return nil, a.err
	}
	return protocol.DecodeResult(a.result)
}

// queryHere answers a linearizable query from this node's member, within a deadline. A context with one for each query would cost a third of their rate.
func (r *Router) queryHere(
	ctx context.Context, g ident.GroupID, query typedef.Query, deadline time.Time,
) ([]byte, error) {
	var grant engine.ReadGrant
	var result []byte
	expired, err := false, engine.ErrNeedsMember
	for first := true; err == engine.ErrNeedsMember; first = false { // at most twice
		w := r.takeWaiter()
		granted := func(got engine.ReadGrant, err error) {
			grant = got
			w.done(nil, err)
		}
		if first {
			r.Calls.GrantFor(g, query, granted)
		} else {
			r.Calls.Grant(g, granted)
		}
		if err := w.wait(ctx, r.Exec, deadline); err != nil {
			return nil, err
		}
		refusal := w.err
		r.putWaiter(w)
		if refusal != nil {
			return nil, refusal
		}
		result, expired, err = r.Calls.QueryGranted(r.Calls.AfterGrant(ctx, &grant), &grant, query)
	}
	if !expired {
		return result, err
	}
	// The query has outlasted its lease. It may also have outlasted the time that a client gives a node to reach the leader.
	confirming := ctx
	if caller := cancellation.Of(ctx); caller != nil {
		confirming = caller
	}
	confirming, cancel := r.Exec.WithTimeout(confirming, attemptTimeout)
	defer cancel()
	if r.Calls.Holds(confirming, grant) {
		return result, err
	}
	return nil, cmp.Or(ctx.Err(), engine.ErrLeaseOver)
}

// Follows reports whether this node has a loaded member of a group that it has called before, and that member knows its leader. A Local query then
// usually gets a recent state at once.
func (r *Router) Follows(name string) bool {
	route, known := r.Table.Get(name)
	if !known {
		return false
	}
	info, here := r.Directory.Info(route.Group)
	return here && info.Leader != 0 && !info.Unloaded && info.Failed == nil
}

// readIndex asks the leader for a read index. A member that has applied the log up to it can answer a linearizable
// query.
func (r *Router) readIndex(ctx context.Context, route cache.Route, deadline time.Time) (uint64, error) {
	if route.Leader == r.ID {
		return r.Calls.ReadIndex(ctx, route.Group)
	}
	a := r.ask(ctx, route, rpc.AppendGroup(nil, rpc.OpReadIndex, route.Group, nil), deadline)
	return rpc.Number(a.result, a.err)
}

// queryFollower gets a read index from the leader, and answers from this node's member.
func (r *Router) queryFollower(
	ctx context.Context, route cache.Route, query typedef.Query, deadline time.Time,
) ([]byte, error) {
	began := scheduler.Elapsed(r.Exec)
	index, err := r.readIndex(ctx, route, deadline)
	if err != nil {
		return nil, err
	}
	ctx = r.Calls.Waited(ctx, timing.Quorum, began)
	return r.queryAt(ctx, route.Group, index, query)
}

// freshness is the last read index that this node got for a group, and when it asked for it. A member that has applied
// the log up to index has everything that was acknowledged before that time.
type freshness struct {
	index uint64
	asked time.Time
}

// queryStale answers from this node's member. If the member is not known to be fresh enough, it gets a read index from
// the leader first.
func (r *Router) queryStale(
	ctx context.Context, route cache.Route, query typedef.Query, maxStale time.Duration, deadline time.Time,
) ([]byte, error) {
	g := route.Group
	if known, ok := r.fresh.Load(g); ok {
		f := known.(freshness)
		if applied, _, err := r.Calls.Applied(g); err == nil && applied >= f.index && r.Exec.Now().Sub(f.asked) <= maxStale {
			return r.Calls.QueryAt(ctx, g, f.index, query)
		}
	}
	asked := r.Exec.Now()
	index, err := r.readIndex(ctx, route, deadline)
	if err != nil {
		return nil, err
	}
	ctx = r.Calls.Timing().Waited(ctx, timing.Quorum, scheduler.Since(r.Exec, asked))
	answer, err := r.queryAt(ctx, g, index, query)
	if err == nil {
		r.fresh.Store(g, freshness{index, asked})
	}
	return answer, err
}

// ReadOutcome returns the outcome of a call that has proposed nothing, and has ended with err.
func ReadOutcome(err error) group.Outcome {
	if group.OutcomeOf(err) == group.Final || errors.Is(err, protocol.ErrDormant) { // no read wakes a group
		return group.Final
	}
	return group.NotProposed
}

// replicaTimeout is how long a query waits for the replica on this node to catch up, before it goes to the leader.
const replicaTimeout = time.Second

var errReplicaBehind = errors.New("the replica on this node is behind")

// needsLeader reports whether the leader may answer a query that the replica here could not.
func needsLeader(err error) bool {
	return errors.Is(err, errReplicaBehind) || engine.AnsweredElsewhere(err)
}

// queryAt answers from this node's replica if that reaches an index soon. It may not, for example on a full disk.
func (r *Router) queryAt(ctx context.Context, g ident.GroupID, index uint64, query typedef.Query) ([]byte, error) {
	if r.Calls.HasApplied(g, index) {
		return r.Calls.QueryAt(ctx, g, index, query)
	}
	if r.Health.DiskFull(r.ID) {
		return nil, errReplicaBehind
	}
	began, timeout := scheduler.Elapsed(r.Exec), replicaTimeout
	if end, limited := ctx.Deadline(); limited {
		timeout = min(timeout, end.Sub(r.Exec.Now())/2)
	}
	waiting, cancel := scheduler.WithTimeout(ctx, r.Exec, timeout)
	defer cancel()
	switch err := r.Calls.AwaitApplied(waiting, g, index); {
	case err == nil:
		return r.Calls.QueryAt(r.Calls.Waited(ctx, timing.Queue, began), g, index, query)
	case ctx.Err() == nil && (waiting.Err() != nil || errors.Is(err, group.ErrOverloaded)):
		return nil, errReplicaBehind
	default:
		return nil, err
	}
}
