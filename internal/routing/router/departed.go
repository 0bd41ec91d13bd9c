package router

import (
	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// cachedRoute returns the route in the table, and drops it instead if its leader has departed. The address of a
// discarded machine may stay silent. An attempt there would wait for its timeout, and leave the outcome of a command
// unknown for good if its group has ended since.
func (r *Router) cachedRoute(name string) (cache.Route, bool) {
	route, ok := r.Table.Get(name)
	if ok && route.Leader != 0 && route.Leader != r.ID && !route.Group.IsCatalog() && r.hasDeparted(route.Leader) {
		r.Table.Drop(name, route)
		return cache.Route{}, false
	}
	return route, ok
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
