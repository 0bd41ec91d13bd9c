package control

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
)

// A group that the catalog has dropped without a seal is retired, see package retired. The nodes that are there hear of
// it at once, and the others in their next handshake. A node that misses both fetches the list from another one.

const (
	// fetchPause limits how often a node fetches a whole list. Lists differ all the time while many groups are recovered.
	fetchPause = time.Second
	// pollPause is how often a node without the heartbeats of the catalog's leader asks another node.
	pollPause = 3 * time.Second
)

// retiredRequest is the body of rpc.OpRetired.
type retiredRequest struct {
	Notice []byte // groups to retire
	// Without a notice, the answer has the receiver's list, unless that has this digest.
	Digest uint64
}

// retire tells every node that gossip hears that a group must never serve again. The catalog must have dropped it.
func (ctl *Deps) retire(ctx context.Context, g ident.GroupID) {
	request := rpc.EncodeRequest(rpc.OpRetired, retiredRequest{Notice: retired.Notice(g, ctl.Clock.Now())})
	nodes := append(ctl.Peers.Heard(), ctl.ID)
	rpc.AskAll(context.WithoutCancel(ctx), ctl.Client, nodes, request, rpc.AskTimeout,
		func(node ident.NodeID, _ []byte, err error) {
			if err != nil {
				ctl.Log.Debug("a node has not confirmed that a group is retired", "group_id", g, "peer", node, "error", err)
			}
		})
}

// Retirements keeps this node's list of retired groups equal to those of the others.
type Retirements struct {
	*Deps
	other   atomic.Uint64 // the last node whose heartbeat had another digest
	differs scheduler.Signal
}

// Serve answers rpc.OpRetired.
func (ctl *Retirements) Serve(body []byte) ([]byte, error) {
	return rpc.Handle(body, func(r retiredRequest) ([]byte, error) {
		if len(r.Notice) == 0 && r.Digest != ctl.Retired.Digest() {
			return ctl.Retired.Bytes(), nil
		}
		return nil, ctl.Retired.Merge(r.Notice)
	})
}

// FetchFrom makes Run fetch the list of a node soon. It does not block.
func (ctl *Retirements) FetchFrom(node ident.NodeID) {
	ctl.other.Store(uint64(node))
	ctl.differs.Raise()
}

// Run fetches the lists of other nodes until ctx ends.
func (ctl *Retirements) Run(ctx context.Context) {
	for turn := 0; ctl.Exec.Await(ctx, pollPause, ctl.differs.Wait()) == nil; turn++ {
		_ = ctl.Retired.Save() // after a full disk; the merge has logged the error
		node := ident.NodeID(ctl.other.Swap(0))
		if node == 0 && ctl.Router.CatalogLeader() == 0 {
			if heard := ctl.Peers.Heard(); len(heard) > 0 {
				node = heard[turn%len(heard)]
			}
		}
		if node == 0 {
			continue
		}
		if err := ctl.fetch(ctx, node); err != nil {
			ctl.Log.Debug("a node does not say which groups are retired", "peer", node, "error", err)
		}
		ctl.Exec.Sleep(ctx, fetchPause)
	}
}

func (ctl *Retirements) fetch(ctx context.Context, node ident.NodeID) error {
	request := rpc.EncodeRequest(rpc.OpRetired, retiredRequest{Digest: ctl.Retired.Digest()})
	list, err := rpc.Decoded[[]byte](ctl.Client.Ask(ctx, node, request))
	if err != nil {
		return err
	}
	return ctl.Retired.Merge(list)
}
