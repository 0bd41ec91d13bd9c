package bootstrap

import (
	"bytes"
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
	var sent []byte
	told := make(map[ident.NodeID]uint64) // the process of each node that has confirmed sent
	for {
		changed, wait := b.Peers.Changed(), time.Duration(0)
		if refused := b.Peers.Refused(); len(refused) > 0 {
			if request := rpc.EncodeRequest(rpc.OpRefuse, refused); !bytes.Equal(request, sent) {
				sent = request
				clear(told)
			}
			if !b.tellRefusals(ctx, refused, told) {
				wait = shareRetry
			}
		}
		if b.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// tellRefusals sends the list to the processes that are not in told, adds those that confirm it, and reports whether all did.
func (b *Bootstrap) tellRefusals(ctx context.Context, refused []*peers.TooOld, told map[ident.NodeID]uint64) (all bool) {
	byVersion := make(map[uint8][]ident.NodeID)
	boots := make(map[ident.NodeID]uint64)
	for _, m := range b.Peers.Gossip.Members() {
		if m.Alive && m.Node != b.ID && m.Fleet != 0 && told[m.Node] != m.Boot {
			known := b.Versions.KnownRulesOf(m.Node)
			byVersion[known], boots[m.Node] = append(byVersion[known], m.Node), m.Boot
		}
	}
	all = true
	for _, known := range slices.Sorted(maps.Keys(byVersion)) {
		list := refusalsFor(known, refused)
		final := known != 0 || len(list) == len(refused) // else the node may get more once its release is known
		rpc.AskAll(ctx, b.Client, byVersion[known], rpc.EncodeRequest(rpc.OpRefuse, list), rpc.AskTimeout, func(node ident.NodeID, _ bool, err error) {
			if err != nil || !final {
				all = false
				return
			}
			told[node] = boots[node]
		})
	}
	return all
}

// refusalsFor returns the refusals for a node that knows a cluster version, or 0 if it has not said which. Release 5 works beside release 4, but
// refuses whatever it is told to. So one node that is upgraded too early could otherwise split a fleet of those two releases.
func refusalsFor(known uint8, refused []*peers.TooOld) []*peers.TooOld {
	return slices.DeleteFunc(slices.Clone(refused), func(old *peers.TooOld) bool { return !feature.Refuses(known, feature.Version(old.Release)) })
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
