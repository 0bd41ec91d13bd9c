package bootstrap

import (
	"bytes"
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// shareRetry is how soon refusals are sent again to a node that has not confirmed them.
const shareRetry = time.Second

// ShareRefusals runs until ctx ends. It tells every other node which running processes this node refuses because of their release.
// Otherwise a node that gets no heartbeats from such a process would take it for healthy, and let it back into the fleet.
func (b *Bootstrap) ShareRefusals(ctx context.Context) {
	var sent []byte
	told := make(map[ident.NodeID]uint64) // the process of each node that has confirmed sent
	for {
		changed, wait := b.Peers.Changed(), time.Duration(0)
		if refused := b.Peers.Refused(); len(refused) > 0 {
			if request := rpc.EncodeRequest(rpc.OpRefuse, refused); !bytes.Equal(request, sent) {
				sent = request
				clear(told)
			}
			if !b.tellRefusals(ctx, sent, told) {
				wait = shareRetry
			}
		}
		if b.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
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

// ServeRefuse answers rpc.OpRefuse.
func (b *Bootstrap) ServeRefuse(refused []peers.TooOld) bool {
	for _, old := range refused {
		if b.Peers.Refuse(old) {
			b.Wire.Expel(old.Node, old.Boot)
		}
	}
	return true
}
