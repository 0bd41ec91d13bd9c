package control

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// If two recoveries of a catalog succeeded, the higher GroupID would win, and what the other catalog has acknowledged would be lost.
// So a recovery first starts the member of its new catalog, still empty, and then asks all nodes for such members. Of two
// recoveries whose nodes reach each other, the one that starts its member later sees that of the other. It goes on only when it sees
// none. If both see each other, the lower one gives up, and the higher one waits for that.
//
// Two nodes also reach each other through a third. So each node that answers is asked in turn to ask those that do not.
//
// Nothing has to expire: the member is deleted when its recovery fails, or when its node starts again.

const (
	// rivalPause is how long a recovery waits before it asks again whether a lower one has given up.
	rivalPause = 50 * time.Millisecond
	// lastChance is how long a recovery waits for a node without which it goes on.
	lastChance = 500 * time.Millisecond
)

// catalogsOnNode is what a node says about catalogs.
type catalogsOnNode struct {
	Node     ident.NodeID
	Followed ident.GroupID
	Hosted   ident.GroupID // the highest one of which it has a member
	err      error
}

// RivalsRequest asks a node what the other nodes say about catalogs. The answer is a []catalogsOnNode.
type RivalsRequest struct {
	Reached []ident.NodeID // the sender asks these itself
}

// serveRivals answers a RivalsRequest. It leaves out the nodes that do not answer.
func (ctl *CatalogRecovery) serveRivals(ctx context.Context, r RivalsRequest) []catalogsOnNode {
	nodes := slices.DeleteFunc(ctl.Peers.Active(), func(node ident.NodeID) bool { return slices.Contains(r.Reached, node) })
	all := make([]catalogsOnNode, len(nodes))
	_ = ctl.Exec.Each(len(nodes), len(nodes), func(i int) error {
		all[i] = ctl.askNodeForCatalogs(ctx, nodes[i], 2*lastChance)
		return nil
	})
	return slices.DeleteFunc(all, func(c catalogsOnNode) bool { return c.err != nil })
}

// askThrough returns what the nodes that have answered in found learn from all others.
func (ctl *CatalogRecovery) askThrough(ctx context.Context, found Replicas) (all []catalogsOnNode) {
	var relays []ident.NodeID
	for _, r := range found {
		if r.Node != ctl.ID && r.answered() {
			relays = append(relays, r.Node)
		}
	}
	request := rpc.EncodeRequest(rpc.OpForward, Request{Rivals: &RivalsRequest{Reached: append(slices.Clip(relays), ctl.ID)}})
	rpc.AskAll(ctx, ctl.Client, relays, request, rpc.AskTimeout, func(relay ident.NodeID, some []catalogsOnNode, err error) {
		if err == nil {
			all = append(all, some...)
		} else {
			all = append(all, catalogsOnNode{Node: relay, err: err})
		}
	})
	return all
}

func (r Replica) answered() bool { return r.State != Unreachable && r.State != Unknown }

// excludeRivals returns nil if no other recovery of a catalog has succeeded, and none can while this node has its member of the new
// catalog id. Nodes that have told of their copies, in found, must answer again.
func (ctl *CatalogRecovery) excludeRivals(ctx context.Context, of, id ident.GroupID, found Replicas, ignoreSilent bool) error {
	for {
		lower := false
		var silent error
		for _, c := range ctl.askForCatalogs(ctx, id, found, ignoreSilent) {
			name := ctl.nodeNames().Of(c.Node)
			switch {
			case c.err != nil:
				silent = fmt.Errorf("node %s does not say whether it recovers the catalog too: try again (%v): %w", name, c.err, catalog.ErrRefused)
			case c.Followed > of:
				if err := ctl.follower.FollowCatalog(c.Followed); err != nil {
					return err
				}
				return errRecoveredAlready
			case c.Hosted > id:
				return fmt.Errorf("another recovery is under way on node %s: wait for it, and try again only if it fails: %w", name, catalog.ErrRefused)
			case c.Hosted > of:
				lower = true
			}
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err() // a node that did not answer in time may be alive
		case silent != nil || !lower:
			return silent
		case !ctl.Exec.Sleep(ctx, rivalPause):
			return fmt.Errorf("another recovery is still under way: wait for it, and try again only if it fails: %w", catalog.ErrRefused)
		}
	}
}

// askForCatalogs returns what all nodes say, without this node's member of the catalog id. It leaves out the nodes that do not answer
// and that the recovery takes for lost.
func (ctl *CatalogRecovery) askForCatalogs(ctx context.Context, id ident.GroupID, found Replicas, ignoreSilent bool) []catalogsOnNode {
	nodes := ctl.Peers.Active()
	for _, r := range found {
		if r.Node != ctl.ID && !slices.Contains(nodes, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	all := make([]catalogsOnNode, len(nodes))
	_ = ctl.Exec.Each(len(nodes), len(nodes), func(i int) error {
		answered := slices.ContainsFunc(found, func(r Replica) bool { return r.Node == nodes[i] && r.answered() })
		if answered || !ignoreSilent && ctl.Peers.Runs(nodes[i]) {
			all[i] = ctl.askNodeForCatalogs(ctx, nodes[i], rpc.AskTimeout)
		} else if c := ctl.askNodeForCatalogs(ctx, nodes[i], lastChance); c.err == nil {
			all[i] = c
		}
		return nil
	})
	all = append(all, ctl.askThrough(ctx, found)...)
	here := catalogsOnNode{Node: ctl.ID, Hosted: ctl.Directory.NewestCatalog(id)}
	here.Followed = ctl.Catalog.Group() // after the members, one of which it may have deleted
	return append(slices.DeleteFunc(all, func(c catalogsOnNode) bool { return c.Node == 0 }), here)
}

// askNodeForCatalogs asks by rpc.OpGivenUp for node 0, see bootstrap.Bootstrap.ServeGivenUp.
func (ctl *CatalogRecovery) askNodeForCatalogs(ctx context.Context, node ident.NodeID, timeout time.Duration) catalogsOnNode {
	b, err := ctl.Client.AskFor(ctx, node, rpc.AppendGroup(nil, rpc.OpGivenUp, 0, nil), timeout)
	if err == nil && len(b) != 17 {
		err = rpc.ErrMalformedRequest
	}
	if err != nil {
		return catalogsOnNode{Node: node, err: err}
	}
	followed, hosted := binary.LittleEndian.Uint64(b[1:]), binary.LittleEndian.Uint64(b[9:])
	return catalogsOnNode{Node: node, Followed: ident.GroupID(followed), Hosted: ident.GroupID(hosted)}
}
