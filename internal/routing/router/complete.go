package router

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Complete is a copy of the catalog that has been shown to have every group that the reachable nodes host. Only such a
// copy can say that a name is absent or unused, or list all groups. Any other may still be replaying its log after a
// restart, or be waiting for the nodes to report their groups after a recovery.
//
// Only this package can make one, and a test in internal/testing/structure lists the code that may do without.
// A decision that is based on the copy must not reach a later catalog, see ProposeTo.
type Complete struct{ *machine }

// machine keeps the embedded field unexported.
type machine = catalog.Machine

// Machine returns the copy for code that does not rely on its completeness.
func (c *Complete) Machine() *catalog.Machine { return c.machine }

var errRecoveredMeanwhile = fmt.Errorf("the catalog was recovered meanwhile: %w", rpc.ErrNobodyToAsk)

// An incompleteError names the nodes that a recovered catalog waits for.
type incompleteError struct{ nodes string }

func (e incompleteError) Error() string {
	return "the catalog was recovered, and does not know yet which groups are on " + e.nodes + " (see fleetctl doctor)"
}

// Unwrap lets callers retry, also on other nodes.
func (incompleteError) Unwrap() []error { return []error{rpc.ErrNoAnswer, rpc.ErrNobodyToAsk} }

// checkComplete takes a copy that has caught up. What the caller has read from it before does not count, because a node
// may have reported its groups since. The error is retryable.
func (r *Router) checkComplete(c *catalog.Machine) (*Complete, error) {
	missing := r.Groups.Awaited(c)
	if c.ID() != r.Catalog.Group() {
		return nil, errRecoveredMeanwhile
	}
	if len(missing) > 0 {
		return nil, incompleteError{strings.Join(c.Names().AllOf(missing), ", ")}
	}
	return &Complete{c}, nil
}

// CompleteCatalog is like CurrentCatalog, but fails with a retryable error unless the copy is complete.
func (r *Router) CompleteCatalog(ctx context.Context) (*Complete, error) {
	c, err := r.CurrentCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return r.checkComplete(c)
}

// catalogFor is like CurrentCatalog, but the copy must be complete unless all the names have groups that are in use.
func (r *Router) catalogFor(ctx context.Context, names ...string) (*catalog.Machine, error) {
	c, err := r.CurrentCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return c, r.checkNames(c, names)
}

func (r *Router) checkNames(c *catalog.Machine, names []string) error {
	_, incomplete := r.checkComplete(c)
	if incomplete == errRecoveredMeanwhile { // not even its records count
		return incomplete
	}
	for i := 0; incomplete != nil && i < len(names); i++ {
		if _, exists := c.Group(names[i]); !exists {
			return fmt.Errorf("group %q: %w", names[i], incomplete)
		}
	}
	return nil
}

// ListableCatalog is like CompleteCatalog, but the copy may lag behind the latest changes. In return, it usually asks
// no other node, and a copy that has once caught up can still be listed when the catalog has lost its leader.
// While there is a leader, it waits until ctx ends for the copy to become complete.
func (r *Router) ListableCatalog(ctx context.Context) (*Complete, error) {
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

func (r *Router) listableNow(ctx context.Context) (*Complete, error) {
	c := r.Catalog.Current()
	if c == nil || !r.wasCurrent(c) {
		caughtUp, err := r.CurrentCatalog(ctx)
		if err != nil {
			return nil, fmt.Errorf("the copy of the catalog on node %s has not caught up yet: %w", r.Name, err)
		}
		return r.checkComplete(caughtUp)
	}
	if r.lacksCatalogLeader() && c.HasSubscribers() && r.newestGroupAt(ctx, r.Peers.Active()) >= c.NextGroup() {
		return nil, fmt.Errorf("the catalog has no leader, and the copy on node %s lacks some groups: %w", r.Name,
			rpc.ErrNobodyToAsk)
	}
	if r.Catalog.Current() != c {
		return nil, errRecoveredMeanwhile
	}
	return r.checkComplete(c)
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
