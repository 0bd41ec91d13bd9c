package control

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/catalog"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rpc"
)

// If two recoveries of a catalog succeeded, the higher GroupID would win, and what the other catalog has acknowledged would be lost.
// So a recovery first starts the member of its new catalog, still empty, and then asks all nodes for such members. Of two
// recoveries whose nodes reach each other, the one that starts its member later sees that of the other. It goes on only when it sees
// none. If both see each other, the lower one gives up, and the higher one waits for that.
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
	node     ident.NodeID
	followed ident.GroupID
	hosted   ident.GroupID // the highest one of which it has a member; 0 from a node of release 2
	err      error
}

// excludeRivals returns nil if no other recovery of a catalog has succeeded, and none can while this node has its member of the new
// catalog id. Nodes that have told of their copies, in found, must answer again.
func (ctl *Control) excludeRivals(ctx context.Context, of, id ident.GroupID, found Replicas, ignoreSilent bool) error {
	for {
		lower := false
		var silent error
		for _, c := range ctl.askForCatalogs(ctx, id, found, ignoreSilent) {
			name := ctl.nodeNames().Of(c.node)
			switch {
			case c.err != nil:
				silent = fmt.Errorf("node %s does not say whether it recovers the catalog too: try again (%v): %w", name, c.err, catalog.ErrRefused)
			case c.followed > of:
				if err := ctl.FollowCatalog(c.followed); err != nil {
					return err
				}
				return errRecoveredAlready
			case c.hosted > id:
				return fmt.Errorf("another recovery is under way on node %s: wait for it, and try again only if it fails: %w", name, catalog.ErrRefused)
			case c.hosted > of:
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
func (ctl *Control) askForCatalogs(ctx context.Context, id ident.GroupID, found Replicas, ignoreSilent bool) []catalogsOnNode {
	nodes := ctl.Peers.Active()
	for _, r := range found {
		if r.Node != ctl.ID && !slices.Contains(nodes, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	all := make([]catalogsOnNode, len(nodes))
	_ = ctl.Exec.Each(len(nodes), len(nodes), func(i int) error {
		answered := slices.ContainsFunc(found, func(r Replica) bool { return r.Node == nodes[i] && r.State != Unreachable && r.State != Unknown })
		if answered || !ignoreSilent && ctl.Peers.Hears(nodes[i]) {
			all[i] = ctl.askNodeForCatalogs(ctx, nodes[i], rpc.AskTimeout)
		} else if c := ctl.askNodeForCatalogs(ctx, nodes[i], lastChance); c.err == nil {
			all[i] = c
		}
		return nil
	})
	here := catalogsOnNode{node: ctl.ID, hosted: ctl.Host.NewestCatalog(id)}
	here.followed = ctl.Catalog.Group() // after the members, one of which it may have deleted
	return append(slices.DeleteFunc(all, func(c catalogsOnNode) bool { return c.node == 0 }), here)
}

// askNodeForCatalogs asks by rpc.OpGivenUp for node 0, see bootstrap.Bootstrap.ServeGivenUp. Release 2 answers that too.
func (ctl *Control) askNodeForCatalogs(ctx context.Context, node ident.NodeID, timeout time.Duration) catalogsOnNode {
	b, err := ctl.Client.AskFor(ctx, node, rpc.AppendGroup(nil, rpc.OpGivenUp, 0, nil), timeout)
	if err == nil && len(b) != 9 && len(b) != 17 {
		err = rpc.ErrMalformedRequest
	}
	if err != nil {
		return catalogsOnNode{node: node, err: err}
	}
	c := catalogsOnNode{node: node, followed: ident.GroupID(binary.LittleEndian.Uint64(b[1:]))}
	if len(b) == 17 {
		c.hosted = ident.GroupID(binary.LittleEndian.Uint64(b[9:]))
	}
	return c
}
