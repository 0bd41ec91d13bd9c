// Package serve answers the requests of other nodes: it decodes each one, and passes it to the part of the node that handles it.
package serve

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/erase"
	"github.com/raftfleet/raftfleet/internal/cluster/homes"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/scrub"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/routing/detour"
	"github.com/raftfleet/raftfleet/internal/routing/receipt"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Server receives what other nodes send. The host gets the messages of consensus; requests are served here.
type Server struct {
	Name  string
	Exec  *scheduler.Scope
	Ready <-chan struct{} // closed once the node is open
	Parts                 // set before the wire starts

	queries routedQueries
}

// Parts are the parts of a node that answer requests.
type Parts struct {
	Deliver    func(from ident.NodeID, boot uint64, bodies [][]byte, memory *bufpool.Buffer) // engine.Host.Messages
	Outdated   func(msg []byte) bool                                                         // engine.Host.Obsolete
	Calls      *engine.Calls
	Snapshots  *engine.Snapshots
	Reports    *engine.Reports
	Health     *engine.Health
	Clock      *engine.Clock
	Catalog    *catalog.Local
	Router     *router.Router
	Detours    *detour.Wire
	Members    *replicastatus.Members
	Control    *control.Control
	Reconciler *reconcile.Reconciler
	Bootstrap  *bootstrap.Bootstrap
	Homes      *homes.Service
	Scrubber   *scrub.Scrubber
	Eraser     *erase.Eraser
	Inspector  *diagnostics.Inspector
	Scanner    *scan.Scanner
	Indexes    *indexes.Service
	Questions  api.Answers
}

// Messages implements wire.Handler.
func (s *Server) Messages(from ident.NodeID, boot uint64, bodies [][]byte, memory *bufpool.Buffer) {
	s.Control.Cuts.Heard(from, boot)
	s.Deliver(from, boot, bodies, memory)
}

// Obsolete implements wire.Pruner.
func (s *Server) Obsolete(msg []byte) bool { return s.Outdated(msg) }

// Heartbeat implements wire.Handler.
func (s *Server) Heartbeat(from ident.NodeID, boot uint64, payload []byte) {
	s.Health.Heartbeat(from, boot, payload)
}

// Snapshot implements wire.Handler.
func (s *Server) Snapshot(from ident.NodeID, header []byte, body io.Reader) error {
	if control.IsState(header) {
		return s.Control.States.ReceiveState(from, header, body)
	}
	return s.Snapshots.Snapshot(from, header, body)
}

// Connected implements wire.Handler.
func (s *Server) Connected(node ident.NodeID, boot uint64) {
	s.Control.Cuts.Heard(node, boot)
	s.Health.Connected(node, boot)
}

// Disconnected implements wire.Handler.
func (s *Server) Disconnected(node ident.NodeID) {
	s.queries.gaveUp.Lost(uint64(node))
	s.Health.Disconnected(node)
}

// CallerLost implements wire.CallerTracker.
func (s *Server) CallerLost(from ident.NodeID) { s.queries.gaveUp.Lost(uint64(from)) }

// Calling implements wire.Witness.
func (s *Server) Calling(from ident.NodeID, boot uint64) { s.Control.Cuts.Heard(from, boot) }

// Request serves one request. Commands are frequent and get no goroutine of their own: the host answers them when they
// are applied.
func (s *Server) Request(from ident.NodeID, b []byte, reply func([]byte)) {
	if len(b) == 1 && rpc.Operation(b[0]) == rpc.OpStart {
		reply(rpc.AnswerBody(s.Bootstrap.StartHere()))
		return
	}
	select {
	case <-s.Ready:
	default:
		reply(rpc.AnswerFor(engine.ErrStopped))
		return
	}
	if err := s.dispatch(from, b, reply); err != nil {
		reply(rpc.AnswerFor(err))
	}
}

// dispatch passes a request on, and reply gets its answer. If it cannot read the request, it returns an error instead.
func (s *Server) dispatch(from ident.NodeID, b []byte, reply func([]byte)) error {
	caller, b, err := rpc.DecodeTraced(b)
	if err != nil {
		return err
	}
	switch rpc.Operation(b[0]) {
	case rpc.OpCommand, rpc.OpRequest:
		g, c, err := rpc.DecodeCommand(b)
		if err != nil {
			return err
		}
		s.Router.ProposeHere(g, c, caller, func(result []byte, err error) { reply(answer(result, err)) })
	case rpc.OpRegister:
		g, _, err := rpc.DecodeGroup(b)
		if err != nil {
			return err
		}
		s.Calls.Register(g, func(session uint64, err error) {
			reply(answer(binary.LittleEndian.AppendUint64(nil, session), err))
		})
	case rpc.OpCancelQuery:
		ticket, err := rpc.DecodeCancelQuery(b)
		if err != nil {
			return err
		}
		s.queries.gaveUp.Add(ticket)
		reply(rpc.AnswerBody(nil))
	case rpc.OpTicketQuery:
		g, ticket, query, err := rpc.DecodeQuery(b)
		if err != nil {
			return err
		}
		ctx, reply := s.Router.TraceQuery(g, caller, reply)
		s.queries.ask(g, s.queries.caller(ctx, from, ticket), typedef.ReadQuery(query), reply)
	case rpc.OpTicketWatch:
		g, ticket, known, query, err := rpc.DecodeWatch(b)
		if err != nil {
			return err
		}
		watcher := s.queries.caller(context.Background(), from, ticket)
		s.Calls.Watch(g, query, known, watcher.Left, func(a watch.Answer, err error) {
			reply(answerUnlessLeft(rpc.EncodeWatched(a), err))
		})
	case rpc.OpReadIndex:
		g, confirms, err := rpc.DecodeGroup(b)
		if err != nil {
			return err
		}
		ask := s.Calls.GrantToFollower
		if rpc.IsProbe(confirms) {
			ask = s.Calls.Probe
		} else if len(confirms) > 0 {
			ask = s.Calls.Confirm
		}
		ask(g, func(grant engine.ReadGrant, err error) {
			reply(answer(binary.LittleEndian.AppendUint64(nil, grant.Index), err))
		})
	case rpc.OpReceipts:
		batch, err := receipt.Decode(b[1:])
		if err != nil {
			return rpc.ErrMalformedRequest
		}
		s.Router.TakeReceipts(batch, func() { reply(rpc.AnswerBody(nil)) })
	case rpc.OpRelay:
		s.Detours.Relay(b, s.Exec.Now(), reply)
	default:
		s.serve(reply, rpc.TimeoutOf(b), func(ctx context.Context) ([]byte, error) { return s.ServeRare(ctx, from, b) })
	}
	return nil
}

// answer returns the answer with a body or, if err is not nil, with a code for err.
func answer(body []byte, err error) []byte {
	if err != nil {
		return rpc.AnswerFor(err)
	}
	return rpc.AnswerBody(body)
}

// serve runs f in a goroutine, and replies with its result.
func (s *Server) serve(reply func([]byte), timeout time.Duration, f func(context.Context) ([]byte, error)) {
	if s.Exec.Context().Err() != nil || !s.Exec.Background(func(ctx context.Context) {
		ctx, cancel := s.Exec.WithTimeout(ctx, timeout)
		defer cancel()
		body, err := f(ctx)
		if s.Exec.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, rpc.ErrClosed)) {
			err = rpc.ErrInterrupted
		}
		if err != nil {
			reply(rpc.AnswerFor(err))
		} else {
			rpc.ReplyWith(reply, body)
		}
	}) {
		reply(rpc.AnswerFor(engine.ErrStopped))
	}
}
