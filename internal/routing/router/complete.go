package router

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A holder's copy of the catalog can lack groups. After a restart it first has to replay its log, and after a recovery
// it has to wait for the nodes to report their groups. Listings for callers get their copy here.

var errRecoveredMeanwhile = fmt.Errorf("the catalog was recovered meanwhile: %w", rpc.ErrNobodyToAsk)

// CompleteCatalog is like CurrentCatalog, but the copy also has every group that the reachable nodes host. Otherwise
// the error is retryable. A decision that is based on the copy must not reach a later catalog, see ProposeTo.
func (r *Router) CompleteCatalog(ctx context.Context) (*catalog.Machine, error) {
	of := r.Catalog.Group()
	if err := r.Groups.AllTold(ctx); err != nil {
		return nil, err
	}
	c, err := r.CurrentCatalog(ctx)
	if err != nil {
		return nil, err
	}
	if c.ID() != of {
		return nil, errRecoveredMeanwhile
	}
	return c, nil
}

// ListableCatalog is like CompleteCatalog, but the copy may lag behind the latest changes. In return, it usually asks
// no other node, and a copy that has once caught up can still be listed when the catalog has lost its leader.
// While there is a leader, it waits until ctx ends for the copy to become complete.
func (r *Router) ListableCatalog(ctx context.Context) (*catalog.Machine, error) {
	for tries := 0; ; tries++ {
		c, err := r.listableNow(ctx)
		if err == nil || !Retriable(err) || r.lacksCatalogLeader() || r.Catalog.Subscribes() {
			return c, err
		}
		if r.Backoff(ctx, tries, err) != nil {
			return nil, err
		}
	}
}

func (r *Router) listableNow(ctx context.Context) (*catalog.Machine, error) {
	c := r.Catalog.Current()
	if c == nil || !r.wasCurrent(c) {
		caughtUp, err := r.CompleteCatalog(ctx)
		if err != nil {
			return nil, fmt.Errorf("the copy of the catalog on node %s has not caught up yet: %w", r.Name, err)
		}
		return caughtUp, nil
	}
	if err := r.Groups.AllTold(ctx); err != nil {
		return nil, err
	}
	if r.lacksCatalogLeader() && c.HasSubscribers() && r.newestGroupAt(ctx, r.Peers.Active()) >= c.NextGroup() {
		return nil, fmt.Errorf("the catalog has no leader, and the copy on node %s lacks some groups: %w", r.Name,
			rpc.ErrNobodyToAsk)
	}
	if r.Catalog.Current() != c {
		return nil, errRecoveredMeanwhile
	}
	return c, nil
}

// noteCurrent records that this node's member of a catalog has just caught up with its leader.
func (r *Router) noteCurrent(of ident.GroupID) {
	c := r.Catalog.Load()
	if c != nil && c.ID() == of {
		atomics.Store(&r.lastCurrent, &catalog.Position{Catalog: of, Index: c.Index()})
	}
}

// wasCurrent reports whether a copy has caught up with a leader since this process started.
func (r *Router) wasCurrent(c *catalog.Machine) bool {
	last := atomics.Load(&r.lastCurrent)
	return last != nil && last.Catalog == c.ID() && c.Reaches(*last)
}
