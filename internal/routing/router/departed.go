package router

import (
	"fmt"
	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/placement"
)

// cachedRoute returns the route in the table, and drops it instead if its leader has departed. The address of a
// discarded machine may stay silent. An attempt there would wait for its timeout, and leave the outcome of a command
// unknown for good if its group has ended since.
func (r *Router) cachedRoute(name string) (cache.Route, bool) {
	route, ok := r.Table.Get(name)
	if !ok || route.Group.IsCatalog() {
		return route, ok
	}
	departed := route.Leader != 0 && route.Leader != r.ID && r.hasDeparted(route.Leader)
	if departed || r.Retired.Has(route.Group) || r.mayBeRenamed(name, route.Group) {
		r.Table.Drop(name, route)
		return cache.Route{}, false
	}
	return route, ok
}

// mayBeRenamed reports whether a recovered catalog may have given a group's name to another one. Unlike a removed
// group, a renamed one still serves, so a route to it would never fail.
func (r *Router) mayBeRenamed(name string, id ident.GroupID) bool {
	if r.Catalog.Group() == ident.Catalog {
		return false
	}
	v := r.Catalog.View()
	if v == nil { // the replicas here have added their routes under the names with which they began
		_, here := r.Directory.Info(id)
		return here
	}
	if v.ID() != r.Catalog.Group() {
		return true
	}
	if g, known := v.GroupByID(id); known {
		return g.Name != name
	}
	if v.OnlyHead() {
		_, here := r.Directory.Info(id)
		return here && !v.Told(r.ID)
	}
	return id < v.NextGroup() && v.MayExist(id) // it waits for its adoption
}

// refuseRenamed keeps a group that has lost its name out of transactions. Its replicas would look for their steps, and
// for the decision, under the name that another group has now.
func (r *Router) refuseRenamed(name string, id ident.GroupID, request []byte) error {
	if r.Catalog.Group() == ident.Catalog || !catalog.LostItsName(name, id) {
		return nil
	}
	if decoded, _ := protocol.DecodeRequest(request); !decoded.Locks() {
		return nil
	}
	return fmt.Errorf("group %q lost its name when the catalog was recovered, so it can take part in no transaction: "+
		"call it alone, or move its data to another group: %w", name, group.ErrInvalidArgument)
}

// hasDeparted reports whether a node has left the fleet or was declared dead. A wrong answer only costs a lookup of the
// leader.
func (r *Router) hasDeparted(id ident.NodeID) bool {
	c := r.Catalog.View()
	if c == nil { // this node only calls groups
		return !r.Peers.HeardLately(id)
	}
	node, listed := c.Node(id)
	return !listed || node.State == placement.Dead
}
