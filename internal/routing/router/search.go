package router

import (
	"context"

	"github.com/raftfleet/raftfleet/cache"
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
	return route, s.router.checkType(ctx, s.name, route, s.typeName)
}

// Failed learns from an attempt that has failed.
func (s *Search) Failed(route cache.Route, err error) {
	s.avoid.note(route, err)
	s.router.learn(s.name, route, err)
}
