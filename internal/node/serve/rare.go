package serve

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// ServeRare serves the requests that are rare.
func (s *Server) ServeRare(ctx context.Context, from ident.NodeID, b []byte) ([]byte, error) {
	op, body := rpc.Operation(b[0]), b[1:]
	switch op {
	case rpc.OpForward, rpc.OpForwardMove, rpc.OpTransfer, rpc.OpConfigure, rpc.OpSeal, rpc.OpReadState, rpc.OpRecoverCatalog, rpc.OpHalt, rpc.OpChangeEffects, rpc.OpLife,
		rpc.OpSettle, rpc.OpBacksUp:
		return s.Control.Serve(ctx, from, b)
	case rpc.OpStatus:
		g, _, err := rpc.DecodeGroup(b)
		if err != nil {
			return nil, err
		}
		return rpc.Encoded(s.Members.Status(ctx, g))
	case rpc.OpPending:
		g, query, err := rpc.DecodeGroup(b)
		if err != nil {
			return nil, err
		}
		if len(query) > 0 {
			return rpc.Handle(query, func(q applier.TimerQuery) (applier.TimerPage, error) { return s.Calls.Timers(ctx, g, q) })
		}
		return rpc.Encoded(s.Reports.LoadPending(ctx, g, replicastatus.PendingShown))
	case rpc.OpRows:
		return rpc.Handle(body, rpc.With(ctx, s.Calls.ReadRows))
	case rpc.OpScanList, rpc.OpScan:
		return s.Scanner.Serve(ctx, op, body)
	case rpc.OpIndexRead:
		return s.Indexes.Serve(ctx, body)
	case rpc.OpObjects:
		return rpc.Handle(body, rpc.With(ctx, s.Indexes.ServeObjects))
	case rpc.OpFeed:
		return rpc.Handle(body, rpc.With(ctx, s.Bootstrap.Feed.Serve))
	case rpc.OpRecords:
		return s.Router.ServeRecords(ctx, body)
	case rpc.OpTable:
		return rpc.Handle(body, rpc.With(ctx, s.Router.ServeTable))
	case rpc.OpRoutes:
		return rpc.Handle(body, rpc.Infallible(s.Router.ServeRoutes))
	case rpc.OpRoutePage:
		return rpc.Handle(body, rpc.With(ctx, s.Router.ServeRoutePage))
	case rpc.OpFind:
		return rpc.Handle(body, rpc.Infallible(s.Router.ServeFind))
	case rpc.OpNeeded:
		return rpc.Handle(body, rpc.With(ctx, s.Inspector.ServeNeeded))
	case rpc.OpCallers:
		return rpc.Perform(ctx, body, s.Homes.Receive)
	case rpc.OpPast:
		return rpc.Handle(body, rpc.With(ctx, s.Router.ServePast))
	case rpc.OpLocate:
		var r router.LocateRequest
		if err := rpc.DecodeBody(body, &r); err != nil {
			return nil, err
		}
		if s.Catalog.Load() == nil {
			return nil, fmt.Errorf("node %s: %w", s.Name, rpc.ErrNotActive)
		}
		switch {
		case len(r.Names) > 0:
			return rpc.Encoded(s.Router.LocateAll(r.Names))
		case r.Session != 0:
			return rpc.Encoded(s.Router.LocateEnded(ctx, r.Name, group.CommandID{Session: r.Session, Sequence: r.Sequence}))
		}
		return rpc.Encoded(s.Router.ServeLocate(ctx, r))
	case rpc.OpObserve, rpc.OpDamaged, rpc.OpTransferNext, rpc.OpSizes, rpc.OpCalls, rpc.OpUsage, rpc.OpCopying,
		rpc.OpSeeds, rpc.OpSuccession:
		return s.Reconciler.Serve(ctx, b)
	case rpc.OpPlant:
		return rpc.Handle(body, rpc.With(ctx, s.Reconciler.ServePlant))
	case rpc.OpBatch:
		return rpc.Handle(body, func(r reconcile.BatchRequest) (reconcile.BatchAnswer, error) {
			return s.Reconciler.ServeBatch(ctx, from, r)
		})
	case rpc.OpRetired:
		return s.Control.Retirements.Serve(body)
	case rpc.OpGivenUp:
		g, _, err := rpc.DecodeGroup(b) // the request has a node id in place of the group id
		return s.Bootstrap.ServeGivenUp(ident.NodeID(g)), err
	case rpc.OpRefuse, rpc.OpRefuseRelease4, rpc.OpRefuseRelease5, rpc.OpRefuseRelease6, rpc.OpRefuseRelease7:
		return rpc.Handle(body, rpc.Infallible(s.Bootstrap.ServeRefuse))
	case rpc.OpEnter:
		return rpc.Encoded(s.Bootstrap.ServeEnter())
	case rpc.OpMembersDigest:
		return rpc.Handle(body, func(node ident.NodeID) (uint64, error) { return s.Bootstrap.ServeMembersDigest(ctx, node) })
	case rpc.OpLogEnds:
		return rpc.Encoded(s.Control.Backups.LogEnds(ctx))
	case rpc.OpCut:
		var number uint64
		err := rpc.DecodeBody(body, &number)
		s.Clock.RaiseCut(number)
		return rpc.Encoded(s.Clock.Cut(), err)
	case rpc.OpScrub:
		return rpc.Handle(body, rpc.Infallible(s.scrub))
	case rpc.OpErase:
		return rpc.Encoded(s.Eraser.Serve(ctx, body))
	case rpc.OpEffects:
		return rpc.Handle(body, rpc.Infallible(s.Inspector.EffectsHere))
	case rpc.OpFailingTimers:
		return rpc.Handle(body, rpc.Infallible(s.Inspector.FailingTimersHere))
	case rpc.OpMessages:
		return rpc.Handle(body, rpc.Infallible(s.Inspector.MessagesHere))
	case rpc.OpReport:
		return rpc.Encoded(s.Inspector.Report(string(body)), nil)
	case rpc.OpLeaders:
		return rpc.Handle(body, rpc.Infallible(s.Inspector.Leaders))
	case rpc.OpLagging:
		g, _, err := rpc.DecodeGroup(b) // the request has a node id in place of the group id
		if err != nil {
			return nil, err
		}
		return rpc.Encoded(s.Inspector.Lagging(ctx, ident.NodeID(g)), nil)
	case rpc.OpOnlyHere:
		return rpc.Encoded(s.Inspector.OnlyHere(ctx), nil)
	case rpc.OpBusiest:
		return rpc.Handle(body, rpc.Infallible(s.Inspector.BusiestHere))
	case rpc.OpHistory:
		return rpc.Handle(body, rpc.Infallible(s.Inspector.HistoryHere))
	case rpc.OpBalance:
		return s.Inspector.BalanceHere()
	case rpc.OpCreateVote:
		return rpc.Handle(body, s.Bootstrap.ServeVote)
	case rpc.OpQuestion:
		var r diagnostics.Request
		if err := rpc.DecodeBody(body, &r); err != nil {
			return nil, err
		}
		if s.Catalog.Load() == nil {
			return nil, fmt.Errorf("node %s: %w", s.Name, group.ErrNoMember)
		}
		if answer := s.Questions[r.Question]; answer != nil {
			ctx, cancel := r.Context(ctx, s.Exec)
			defer cancel()
			return rpc.Encoded(answer(ctx, r.About))
		}
	}
	return nil, fmt.Errorf("%w: unknown operation %d from node %s", rpc.ErrMalformedRequest, op, from)
}

// scrub answers rpc.OpScrub.
func (s *Server) scrub(start bool) view.Scrub {
	if start {
		s.Scrubber.Start()
	}
	status, _ := s.Scrubber.Status()
	return status
}
