package control

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// If all copies of the table are lost, the new catalog begins with the newest head that a subscriber has. It then
// adopts every group from the nodes of its replicas.

// WithoutCopy is the confirmation that allows such a recovery.
const WithoutCopy = "without-copy"

var errNoCopy = fmt.Errorf("no node with a copy of the catalog can be reached: bring one of them back; if all are "+
	"lost for good, --without-copy (in the API, the confirmation %q) rebuilds the catalog from the replicas, "+
	"and loses unused groups and placement labels: %w", WithoutCopy, catalog.ErrRefused)

// haveState reports whether a replica runs that is a member by its own log. A new one is not until it has its copy.
func (s Replicas) haveState() bool {
	return slices.ContainsFunc(s, func(r Replica) bool {
		return r.State == Running && r.Config.Contains(consensus.MemberID(r.Report.Member))
	})
}

func (ctl *CatalogRecovery) subscribes(id ident.NodeID) bool {
	v := ctl.Catalog.View()
	if v == nil {
		return false
	}
	node, _ := v.Node(id)
	return node.Subscribes
}

// newestHead chooses the subscriber that recovers the catalog.
func (ctl *CatalogRecovery) newestHead(ctx context.Context, own catalog.View, confirmed bool) (Replica, error) {
	if !confirmed {
		return Replica{}, errNoCopy
	}
	best, newest := ctl.ID, own.Seen()
	nodes := slices.DeleteFunc(ctl.Peers.Active(), func(id ident.NodeID) bool { return !ctl.subscribes(id) })
	request := rpc.EncodeRequest(rpc.OpFind, []string{})
	rpc.AskAll(ctx, ctl.Client, nodes, request, time.Second, func(node ident.NodeID, f router.Found, _ error) {
		if f.Seen.Catalog == newest.Catalog && f.Seen.Index > newest.Index {
			best, newest = node, f.Seen
		}
	})
	return Replica{Node: best, State: Missing}, ctx.Err()
}

// recoverFromHead gives the new catalog id, whose member has started, this node's head.
func (ctl *CatalogRecovery) recoverFromHead(ctx context.Context, of, id ident.GroupID, r CatalogRecoverRequest) error {
	var head bytes.Buffer
	err := ctl.Catalog.WriteHead(&head)
	if err == nil {
		err = ctl.loadCatalog(ctx, id, catalog.Position{Catalog: of}, &head)
	}
	if err == nil && ctl.Catalog.Group() == of {
		err = ctl.follower.FollowCatalog(id)
	}
	switch followed := ctl.Catalog.Group(); {
	case followed == of:
		return errors.Join(fmt.Errorf("start the new catalog: %w", err), ctl.Lifecycle.Destroy(id))
	case followed != id:
		return fmt.Errorf("recover the catalog: %w", errRecoveredAlready)
	}
	detail := fmt.Sprintf("by an operator through node %s, from the replicas, because no copy was left", r.Through)
	ctl.Events.Add(view.Event{Kind: "catalog_recovered", Node: ctl.Name, Detail: detail})
	return err
}
