package adminapi

import (
	"context"
	"fmt"
	"hash/fnv"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
	"github.com/raftfleet/raftfleet/placement"
)

// nodeList caches the answer to callstream.ListNodes, since each beat to each client has its digest.
type nodeList struct {
	mu        sync.Mutex
	made      time.Time
	directory *callstream.Directory // nil while the node has no view of the catalog
	digest    uint64
}

// Beat implements httpapi.StreamNode.
func (n *Node) Beat() callstream.Answer {
	a := n.Backend.Beat()
	a.Stamp = n.Router().Exec.Monotonic()
	_, a.Beat.Nodes = n.listedNodes()
	return a
}

func (n *Node) listNodes(q *callstream.Request) callstream.Answer {
	if d, _ := n.listedNodes(); d != nil {
		return callstream.Answer{Directory: d}
	}
	return callstream.Answer{Failure: n.failure(q, notSent(rpc.ErrNotActive))}
}

// listedNodes returns the nodes that may lead groups and have an admin API. The caller must not change the result.
func (n *Node) listedNodes() (_ *callstream.Directory, digest uint64) {
	l, now := &n.nodeList, n.Router().Exec.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	view := n.Router().Catalog.View()
	if view == nil || now.Sub(l.made).Abs() < callstream.BeatEvery/2 {
		return l.directory, l.digest
	}
	d, sum := new(callstream.Directory), fnv.New64a()
	for _, node := range view.Nodes() {
		leads := node.State == placement.Active || node.State == placement.Suspect || node.State == placement.Draining
		if leads && node.Admin != "" && len(d.Nodes) < callstream.MaxNodes {
			d.Nodes = append(d.Nodes, callstream.Node{ID: node.ID, Zone: node.Zone, Address: node.Admin})
			fmt.Fprintln(sum, uint64(node.ID), node.Zone, node.Admin)
		}
	}
	l.directory, l.digest, l.made = d, sum.Sum64()|1, now
	return d, l.digest
}

func (n *Node) listRoutes(ctx context.Context, q *callstream.Request, rights httpapi.Rights) callstream.Answer {
	allow := func(name, typeName string) bool {
		return typeName != globalindex.ShardType && rights.Allow(name, typeName) == nil
	}
	request := router.PageRequest{Prefix: rights.Prefix, After: q.Filter.After}
	d, count, err := n.Router().ListRoutes(ctx, request, q.Token, allow)
	if err != nil {
		return callstream.Answer{Failure: n.failure(q, notSent(err))}
	}
	if globalindex.IsShardName(d.Next) && rights.Prefix != "" { // a short prefix may match it, but must not see it
		d.Next = ""
	}
	return callstream.Answer{Directory: d, Count: count}
}
