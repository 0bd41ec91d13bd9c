package router

import (
	"context"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// A client that calls leaders directly reads the routes in pages, so that its first command to a group needs neither a
// request for a session nor a lookup. A stale route does no harm: it is like one that the client has cached for long.

// A PageRequest asks for the routes of the groups whose names have a prefix and follow a name.
type PageRequest struct{ Prefix, After string }

// A RoutePage answers a PageRequest.
type RoutePage struct {
	Hints []Hint
	Next  string // the After of the next page; empty if there is none
}

// ListRoutes answers callstream.ListRoutes with the routes that allow accepts. For count, see Count.
func (r *Router) ListRoutes(
	ctx context.Context, request PageRequest, token uint64, allow func(name, typeName string) bool,
) (d *callstream.Directory, count uint64, err error) {
	page, err := r.routePage(ctx, request)
	if err != nil {
		return nil, 0, err
	}
	d, count = &callstream.Directory{Routes: make([]callstream.Route, 0, len(page.Hints)), Next: page.Next}, r.Count()
	for _, h := range page.Hints {
		if !allow(h.Name, h.Type) {
			continue
		}
		route := callstream.Route{Name: h.Name, Group: ident.GroupID(h.Group), Leader: ident.NodeID(h.Leader)}
		if count != 0 {
			route.Session = session.ImplicitSession(token, route.Group)
		}
		d.Routes = append(d.Routes, route)
	}
	return d, count, nil
}

// routePage reads this node's copy of the table, or asks any holder.
func (r *Router) routePage(ctx context.Context, request PageRequest) (RoutePage, error) {
	if r.Catalog.Current() != nil {
		return r.ServeRoutePage(ctx, request)
	}
	holders := slices.DeleteFunc(r.Holders(), r.isSilent)
	if len(holders) == 0 {
		return RoutePage{}, rpc.ErrNobodyToAsk
	}
	encoded := rpc.EncodeRequest(rpc.OpRoutePage, request)
	return rpc.Decoded[RoutePage](r.AskHolder(ctx, holders[r.Rand(len(holders))], encoded, rpc.AskTimeout))
}

// ServeRoutePage answers rpc.OpRoutePage.
func (r *Router) ServeRoutePage(_ context.Context, request PageRequest) (page RoutePage, err error) {
	c := r.Catalog.Current()
	if c == nil || r.lacksCatalogLeader() { // this copy may be far behind
		return page, rpc.ErrNobodyToAsk
	}
	groups := c.Groups(max(request.After, request.Prefix), callstream.MaxRoutes)
	page.Hints = make([]Hint, 0, len(groups))
	for _, g := range groups {
		if !strings.HasPrefix(g.Name, request.Prefix) {
			return page, nil
		}
		if !g.Unused() && !g.Lingers() {
			hint := Hint{Name: g.Name, Type: g.Type, Group: uint64(g.ID), Leader: uint64(g.Preferred)}
			page.Hints = append(page.Hints, hint)
		}
	}
	if len(groups) == callstream.MaxRoutes {
		page.Next = groups[len(groups)-1].Name
	}
	return page, nil
}

// LikelyLeader returns the node to which this node would send a call, or 0 if it would have to ask. Unlike the cache,
// it knows the leaders of groups that were unloaded when they were called.
func (r *Router) LikelyLeader(name string) ident.NodeID {
	route, _, _ := r.knownRoute(name, new(backoff))
	return route.Leader
}
