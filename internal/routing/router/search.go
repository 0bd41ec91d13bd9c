package router

import (
	"cmp"
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Search finds the leader of one group, for a caller that sends and repeats its requests itself, since each is for many groups. It begins no group.
type Search struct {
	router         *Router
	name, typeName string
	avoid          backoff
}

// Search begins the search for a group that must have a type.
func (r *Router) Search(name, typeName string) Search {
	return Search{router: r, name: name, typeName: typeName, avoid: backoff{exec: r.Exec}}
}

// Route returns where to send the next attempt. The route has no group if nobody has used the group yet.
func (s *Search) Route(ctx context.Context) (cache.Route, error) {
	route, err := s.router.findRoute(ctx, s.name, &s.avoid)
	if err != nil {
		return route, err
	}
	return route, s.router.checkType(ctx, s.name, route, s.typeName, nil)
}

// Failed learns from an attempt that has failed, and returns its error. That is retriable if the route led to a group that lingers beside its successor.
func (s *Search) Failed(ctx context.Context, route cache.Route, err error) error {
	s.avoid.note(route, err)
	s.router.learn(s.name, route, err)
	if errors.Is(err, protocol.ErrDormant) {
		ctx, cancel := s.router.Exec.WithTimeout(ctx, rpc.ServeTimeout)
		defer cancel()
		if now, unknown := s.router.LocateNow(ctx, s.name); unknown != nil || now.Group != route.Group && !now.Lingers {
			s.router.Table.Drop(s.name, route)
			return cmp.Or(unknown, errStaleRoute(s.name))
		}
	}
	return err
}
