package fleet

import (
	"context"
	"slices"
	"testing/synctest"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/node/poster"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// LoseErrands makes some requests of the courier fail. Call it before the first message or transaction.
func (n *Node) LoseErrands(loses func(protocol.Request) bool) {
	n.courier.Poster = lossyPoster{n.poster, loses}
}

type lossyPoster struct {
	*poster.Poster
	loses func(protocol.Request) bool
}

func (p lossyPoster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	if slices.ContainsFunc(requests, p.loses) {
		return slices.Repeat([]group.Result[protocol.Answer]{{Err: rpc.ErrNoAnswer}}, len(requests))
	}
	return p.Poster.Post(ctx, to, requests...)
}

// WrapErrands lets a function make each request of the courier, which then has no deadline.
// Call it in virtual time.
func (n *Node) WrapErrands(wrap func(r protocol.Request, post func())) {
	synctest.Wait() // the courier may still be resolving the last transaction
	n.courier.Poster = wrappedPoster{n.poster, wrap}
}

type wrappedPoster struct {
	*poster.Poster
	wrap func(protocol.Request, func())
}

func (p wrappedPoster) Post(_ context.Context, to coordinator.Address, requests ...protocol.Request) (results []group.Result[protocol.Answer]) {
	p.wrap(requests[0], func() { results = p.Poster.Post(p.Exec.Context(), to, requests...) })
	return results
}

// WrapPrepares lets a function send the ordered or the direct prepares to one group. It keeps LoseErrands in force.
func (n *Node) WrapPrepares(name string, ordered bool, wrap func(post func())) {
	n.courier.Poster = preparePoster{n.poster, n.courier.Poster, name, ordered, wrap}
}

type preparePoster struct {
	*poster.Poster
	next    coordinator.Poster
	name    string
	ordered bool
	wrap    func(func())
}

func (p preparePoster) Post(
	ctx context.Context, to coordinator.Address, requests ...protocol.Request,
) (results []group.Result[protocol.Answer]) {
	if r := requests[0]; to.Name != p.name || r.Kind != protocol.RequestPrepare || r.PreparesDirect() == p.ordered {
		return p.next.Post(ctx, to, requests...)
	}
	p.wrap(func() { results = p.next.Post(ctx, to, requests...) })
	return results
}

// SendDirect sends copies of a direct transaction with one command ID, each after the answer to the last.
func (n *Node) SendDirect(ctx context.Context, coordinator string, r protocol.Request, copies int) (a protocol.Answer, err error) {
	router := n.poster.Router
	route, err := router.Route(ctx, coordinator)
	if err != nil {
		return a, err
	}
	id, _, err := router.NewID(route.Group, true)
	for ; copies > 0 && err == nil; copies-- {
		var result []byte
		result, err = router.Command(ctx, n.poster.Exec.Now(), coordinator, r.Encode(), func(o calloption.Options) calloption.Options {
			o.Request, o.CommandID = true, id
			return o
		})
		a, _ = protocol.DecodeAnswer(result)
	}
	return a, err
}

// TransactsDirectly reports whether the node's transactions can be direct.
func (n *Node) TransactsDirectly() bool { return n.poster.InFlight() != nil }

// OffersKeySlots reports whether the node tells its clients to use them.
func (n *Node) OffersKeySlots() bool { return adminNode{n}.Beat().Beat.KeySlots }
