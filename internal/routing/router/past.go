package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// queryPast is tryQuery for a time. If the object did not exist then, the catalog must confirm that no other one had its name.
func (r *Router) queryPast(
	ctx context.Context, deadline time.Time, name string, query typedef.Query, o calloption.Options,
	span tracing.Context, tries *int,
) ([]byte, error) {
	at, onDemand := o.AsOf, o.OnDemand
	if err := cmp.Or(r.Calls.CheckAsOf(o.Type), r.CheckPast(at)); err != nil { // the replica checks too, but the object may not exist
		return nil, err
	}
	ctx, cancel := scheduler.WithDeadline(ctx, r.Exec, deadline)
	defer cancel()
	o.OnDemand = nil
	for round, confirmed := 0, false; ; round++ {
		result, err := r.tryQuery(ctx, deadline, name, query.AsOf(at), o, span, tries)
		if errors.Is(err, history.ErrUnsettled) {
			if err = r.Settle(ctx, name, 0, at); err == nil {
				err = r.Backoff(ctx, round, nil) // a follower must hear of it, or a transaction has come in between
			}
			if err == nil {
				continue
			}
		}
		if !errors.Is(err, history.ErrAbsent) && !errors.Is(err, group.ErrNoGroup) {
			return result, err
		}
		if err := r.confirmAbsent(ctx, name, o.Type, at); err != nil {
			return nil, err
		}
		if !confirmed { // until now, a new group could still begin before that time
			confirmed = true
			continue
		}
		if onDemand == nil {
			return nil, fmt.Errorf("it did not exist at %s: %w", history.Format(at), group.ErrNoGroup)
		}
		if err := r.checkDeployed(ctx, o.Type); err != nil {
			return nil, err
		}
		return r.Calls.QueryNew(name, o.Type, func(name string, _ time.Time, q []byte) ([]byte, error) {
			return onDemand.Query(name, time.Unix(0, at).UTC(), q)
		}, query.Timeless())
	}
}

// CheckPast refuses a time in the future. It also asks the node's own clock, since the groups' time lags if it follows the earlier of two clocks.
func (r *Router) CheckPast(at int64) error {
	return protocol.ErrFuture(at, max(r.Clock.Now().UnixNano(), r.Exec.Now().UnixNano()))
}

func (r *Router) confirmAbsent(ctx context.Context, name, typeName string, at int64) error {
	if typeName == "" {
		reply, err := r.Locate(ctx, name)
		if errors.Is(err, group.ErrNoGroup) {
			return fmt.Errorf("it has no group now, and only its type can tell whether it had one: give the type: %w", group.ErrNoHistory)
		} else if err != nil {
			return err
		}
		typeName = reply.Type
	}
	lost, err := r.LostAt(ctx, typeName, at)
	if slices.Contains(lost, name) {
		return ErrLost(name)
	}
	return err
}

// ErrLost returns the error for one of the names that LostAt returns.
func ErrLost(name string) error {
	return fmt.Errorf("object %q was removed, restored or recovered after that time, so only a backup has it: %w", name, group.ErrNoHistory)
}

// Settle returns once nothing can commit at or before a time in an object. g is the only group that it may ask, or 0.
func (r *Router) Settle(ctx context.Context, name string, g ident.GroupID, at int64) error {
	for round := 0; ; round++ {
		a, err := r.Request(ctx, name, g, protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: at}))
		if err != nil || a.Status == protocol.StatusDone {
			return err
		}
		if err := r.Backoff(ctx, round, nil); err != nil {
			return fmt.Errorf("%w; that time has not come for its leader, or a rewind is running", err)
		}
	}
}

// Request sends a request to a group, as Settle does. The error has no *group.CallError, since the request is not the caller's.
func (r *Router) Request(ctx context.Context, name string, g ident.GroupID, request protocol.Request) (protocol.Answer, error) {
	request.Cut = r.Clock.Cut()
	result, err := r.Command(ctx, r.Exec.Now(), name, request.Encode(), func(calloption.Options) calloption.Options {
		return calloption.Options{Request: true, Group: g}
	})
	if call, is := errors.AsType[*group.CallError](err); is {
		err = call.Err
	}
	if err != nil {
		return protocol.Answer{}, err
	}
	return protocol.DecodeAnswer(result)
}

// PastRequest is the body of rpc.OpPast.
type PastRequest struct {
	Type string
	At   int64
}

// PastReply answers a PastRequest.
type PastReply struct {
	Lost    []string
	Unknown []byte // see protocol.EncodeRefusal
}

// LostAt is catalog.Machine.LostAt, from any node. Afterwards, no new group can have a change at or before the time.
func (r *Router) LostAt(ctx context.Context, typeName string, at int64) ([]string, error) {
	reply, err := rpc.Decoded[PastReply](r.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpPast, PastRequest{typeName, at}), true, rpc.ServeTimeout))
	if reply.Unknown != nil {
		_, err = protocol.DecodeResult(reply.Unknown)
	}
	return reply.Lost, err
}

// ServePast serves a PastRequest on a node with the catalog.
func (r *Router) ServePast(ctx context.Context, q PastRequest) (reply PastReply, err error) {
	if reply.Lost, err = r.lostHere(ctx, q); errors.Is(err, group.ErrNoHistory) {
		return PastReply{Unknown: protocol.EncodeRefusal(err)}, nil
	}
	return reply, err
}

func (r *Router) lostHere(ctx context.Context, q PastRequest) ([]string, error) {
	if err := r.CheckPast(q.At); err != nil {
		return nil, err
	}
	for round := 0; ; round++ {
		_, err := r.HistoryCatalog(ctx)
		current := r.Catalog.Load()
		if err != nil || current == nil {
			return nil, cmp.Or(err, ErrNoTable)
		}
		c, err := r.checkComplete(current)
		if err != nil {
			return nil, err
		}
		if len(c.Restores().Incomplete()) > 0 {
			return nil, fmt.Errorf("a restore is not complete, so objects may be missing: %w", group.ErrNoHistory)
		}
		if c.Time() > q.At {
			return c.LostAt(q.Type, q.At, r.Clock.Now().UnixNano())
		}
		if round > 0 {
			err = r.Backoff(ctx, round, nil)
		}
		if err == nil {
			_, err = r.Propose(ctx, &catalog.PassTime{})
		}
		if err != nil {
			return nil, err
		}
	}
}

// ErrVersionBehind is the error of a request that needs a newer cluster version. It is retryable, because a fleet raises its version within
// seconds of its first start, of an upgrade from a full stop, and of a recovery of its catalog.
var ErrVersionBehind = fmt.Errorf("the fleet has not raised its cluster version yet: try again, and if this lasts, finish the upgrade "+
	"by starting every node with the new program, or by forgetting it: %w", rpc.ErrNobodyToAsk)

// HistoryCatalog is CurrentView for those who need histories. A new fleet may not know yet which types have one.
func (r *Router) HistoryCatalog(ctx context.Context) (catalog.View, error) {
	c, err := r.CurrentView(ctx)
	if err != nil {
		return nil, err
	}
	if !r.Versions.FleetHas(feature.History) {
		return nil, ErrVersionBehind
	}
	return c, r.DeclareHistories(ctx, c, false)
}

// DeclareHistories tells the catalog the policies of this build. Without replace, it leaves out the types for which the catalog has any.
// It asks for less history only if all builds do, see catalog.Machine.WantedHistory.
func (r *Router) DeclareHistories(ctx context.Context, c catalog.View, replace bool) error {
	changes := r.UndeclaredHistories(c, replace)
	if len(changes) == 0 {
		return nil
	}
	for _, set := range changes {
		if _, err := r.Propose(ctx, set); err != nil {
			return err
		}
	}
	return r.CatchUp(ctx)
}

// UndeclaredHistories returns the commands that DeclareHistories would propose.
func (r *Router) UndeclaredHistories(c catalog.View, replace bool) (changes []*catalog.SetHistory) {
	for _, name := range slices.Sorted(maps.Keys(r.Histories)) {
		if !replace && c.History(name) != nil {
			continue
		}
		if wanted, differs := c.WantedHistory(name, r.Histories[name], r.ID, r.Build); differs {
			changes = append(changes, &catalog.SetHistory{Type: name, Policy: wanted})
		}
	}
	return changes
}
