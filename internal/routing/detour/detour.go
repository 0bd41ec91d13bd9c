// Package detour sends requests around broken links. If the network fails between two nodes only, a third one passes on their requests and answers.
package detour

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// A Wire relays the requests to nodes whose links are known to be broken, without trying those first.
type Wire struct {
	rpc.Wire
	Links *links.Table
}

// Call implements rpc.Wire.
func (w *Wire) Call(ctx context.Context, to ident.NodeID, request []byte) ([]byte, error) {
	to, request = w.route(to, request)
	return w.Wire.Call(ctx, to, request)
}

// CallAsync implements rpc.Wire.
func (w *Wire) CallAsync(to ident.NodeID, request []byte, deadline time.Time, done func([]byte, error)) {
	to, request = w.route(to, request)
	w.Wire.CallAsync(to, request, deadline, done)
}

func (w *Wire) route(to ident.NodeID, request []byte) (ident.NodeID, []byte) {
	if relay := w.Links.View().Relay(to); relay != 0 {
		if _, inner, err := rpc.DecodeTraced(request); err == nil && isRelayable(rpc.Operation(inner[0])) {
			return relay, Wrap(to, request)
		}
	}
	return to, request
}

// isRelayable is false for a request whose receiver must know its sender, that takes longer than a relay waits, or whose sender could not bear a lost answer.
func isRelayable(op rpc.Operation) bool {
	switch op {
	case rpc.OpRelay: // it could go in a circle
		return false
	case rpc.OpForwardMove, rpc.OpReadState, rpc.OpBatch, rpc.OpSeeds, rpc.OpPlant, rpc.OpStart, rpc.OpCreateVote,
		rpc.OpRefuse, rpc.OpRefuseRelease4, rpc.OpRefuseRelease5, rpc.OpRefuseRelease6, rpc.OpRefuseRelease7,
		rpc.OpRecoverCatalog:
		return false
	}
	return true
}

const head = 1 + 8

// Wrap returns the request that asks a relay to pass another on.
func Wrap(to ident.NodeID, request []byte) []byte {
	b := append(make([]byte, 0, head+len(request)), byte(rpc.OpRelay))
	return append(binary.LittleEndian.AppendUint64(b, uint64(to)), request...)
}

// Relay serves what Wrap has returned. It passes the request on directly, and replies with the answer.
func (w *Wire) Relay(b []byte, now time.Time, reply func([]byte)) {
	if len(b) <= head {
		reply(rpc.AnswerFor(rpc.ErrMalformedRequest))
		return
	}
	to, request := ident.NodeID(binary.LittleEndian.Uint64(b[1:])), b[head:]
	_, inner, err := rpc.DecodeTraced(request)
	if err != nil || !isRelayable(rpc.Operation(inner[0])) {
		reply(rpc.AnswerFor(rpc.ErrMalformedRequest))
		return
	}
	deadline, isCall := now.Add(rpc.ServeTimeout), true
	switch rpc.Operation(inner[0]) {
	case rpc.OpCommand, rpc.OpRequest, rpc.OpRegister, rpc.OpReadIndex, rpc.OpCancelQuery:
	case rpc.OpTicketQuery:
		deadline = time.Time{} // its sender decides how long it may take, and cancels it
	case rpc.OpTicketWatch:
		deadline = deadline.Add(watch.PollTime)
	default:
		isCall = false
	}
	w.Wire.CallAsync(to, request, deadline, func(answer []byte, err error) {
		switch {
		case err == nil:
			reply(answer)
		case !isCall: // the errors below would be taken for the node's own answer, for example by a recovery
			reply(rpc.AnswerFor(fmt.Errorf("%w: %v", rpc.ErrRelayFailed, err)))
		case errors.Is(err, wire.ErrNotSent):
			reply(rpc.AnswerFor(fmt.Errorf("%w; %w", err, group.ErrNoMember)))
		default:
			reply(rpc.AnswerFor(fmt.Errorf("%w; %w", err, applier.ErrLeadershipLost))) // it may have been proposed
		}
	})
}
