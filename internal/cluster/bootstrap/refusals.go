package bootstrap

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// shareRetry is how soon refusals are sent again to a node that has not confirmed them.
const shareRetry = time.Second

// ShareRefusals runs until ctx ends. It tells every other node which running processes this node refuses because of their release.
// Otherwise a node that gets no heartbeats from such a process would take it for healthy, and let it back into the fleet.
func (b *Bootstrap) ShareRefusals(ctx context.Context) {
	told := make(map[string]map[ident.NodeID]uint64) // for each request, the process of each node that has confirmed it
	for {
		changed, wait := b.Peers.Changed(), time.Duration(0)
		requests := refusalRequests(b.Peers.Refused())
		maps.DeleteFunc(told, func(request string, _ map[ident.NodeID]uint64) bool { return !slices.Contains(requests, request) })
		for _, request := range requests {
			if told[request] == nil {
				told[request] = make(map[ident.NodeID]uint64)
			}
			if !b.tellRefusals(ctx, []byte(request), told[request]) {
				wait = shareRetry
			}
		}
		if b.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// refusalOperations has, for each release, a request that the following release does not know. A node works beside the
// previous release, but refuses whatever such a request names. With a single request, one node that is upgraded too
// early would split a fleet.
var refusalOperations = map[int]rpc.Operation{
	feature.Release4: rpc.OpRefuseRelease4, feature.Release5: rpc.OpRefuseRelease5,
	feature.Release6: rpc.OpRefuseRelease6, feature.Release7: rpc.OpRefuseRelease7,
}

// refusalRequests returns the encoded requests for a list of refusals.
func refusalRequests(refused []*peers.TooOld) (requests []string) {
	byOperation := make(map[rpc.Operation][]*peers.TooOld)
	for _, old := range refused {
		op := cmp.Or(refusalOperations[old.Release], rpc.OpRefuse)
		byOperation[op] = append(byOperation[op], old)
	}
	for _, op := range slices.Sorted(maps.Keys(byOperation)) {
		requests = append(requests, string(rpc.EncodeRequest(op, byOperation[op])))
	}
	return requests
}

// tellRefusals sends the request to the processes that are not in told, adds those that confirm it, and reports whether all did.
func (b *Bootstrap) tellRefusals(ctx context.Context, request []byte, told map[ident.NodeID]uint64) (all bool) {
	var nodes []ident.NodeID
	boots := make(map[ident.NodeID]uint64)
	for _, m := range b.Peers.Gossip.Members() {
		if m.Alive && m.Node != b.ID && m.Fleet != 0 && told[m.Node] != m.Boot {
			nodes, boots[m.Node] = append(nodes, m.Node), m.Boot
		}
	}
	all = true
	rpc.AskAll(ctx, b.Client, nodes, request, rpc.AskTimeout, func(node ident.NodeID, _ bool, err error) {
		if err != nil {
			all = false
			return
		}
		told[node] = boots[node]
	})
	return all
}

// ServeRefuse answers rpc.OpRefuse and the refusalOperations.
func (b *Bootstrap) ServeRefuse(refused []peers.TooOld) bool {
	for _, old := range refused {
		if b.Peers.Refuse(old) {
			b.Wire.Expel(old.Node, old.Boot)
		}
	}
	return true
}
