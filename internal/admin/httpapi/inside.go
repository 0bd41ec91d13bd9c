package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// The routes that look into groups.
const (
	routeState  = "GET /v1/groups/{name}/state"
	routeConfig = "GET /v1/groups/{name}/config"
	routeNames  = "GET /v1/names"
	routeTypes  = "GET /v1/types"
)

// maxStates is how many states a node shows at a time. Each may need some 100 MB on its way.
const maxStates = 4

// Inside is the part of a Node that looks into groups.
type Inside interface {
	// GroupNames is that of group.Lister. Embedded, it would look to apidiff like a new method of a public interface.
	GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) ([]string, error)
	// GroupState returns the state of a group. It calls allow with the group's type first, and returns its error.
	GroupState(ctx context.Context, name string, allow func(typeName string) error) (view.GroupState, error)
	// GroupConfig returns the configuration of a group, without defaults.
	GroupConfig(ctx context.Context, name string) (group.Config, error)
}

// addInside adds the routes.
func (s *Server) addInside(add func(route string, e endpoint) *path) {
	state := add(routeState, s.groupState)
	state.secret, state.shows, state.slots = true, true, newRoom(maxStates, "states")
	s.addTables(add, state.slots)
	s.addScans(add)
	s.addHistories(add, state.slots)
	s.addIndexes(add, state.slots)
	add(routeConfig, s.groupConfig)
	names := add(routeNames, s.groupNames)
	names.narrows, names.slots = true, s.calls // they wait if the catalog has no leader
	add(routeTypes, s.groupTypes).narrows = true
}

// groupOf returns the group in the path of a request without parameters.
func groupOf(r *http.Request) (string, error) {
	if err := readQuery(r).err; err != nil {
		return "", err
	}
	return thingOf(r)
}

func (s *Server) groupState(w http.ResponseWriter, r *http.Request) error {
	name, err := groupOf(r)
	if err != nil {
		return err
	}
	who := callerOf(r)
	v, err := s.node.GroupState(r.Context(), name, func(typeName string) error { return who.Allow(name, typeName) })
	if err != nil {
		return err
	}
	s.log.Info("showed a state through the admin API", "by", who.name, "group", name, "from", r.RemoteAddr)
	return writeJSON(w, v)
}

func (s *Server) groupNames(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "prefix", "type", "used", "after", "limit")
	f, limit := group.Filter{Prefix: q.text("prefix"), After: q.text("after"), Used: q.flag("used")}, q.number("limit")
	if q.err != nil {
		return q.err
	}
	if limit == 0 || limit > MaxGroupsListed {
		limit = MaxGroupsListed
	}
	f, some := callerOf(r).Narrow(f)
	if !some || callerOf(r).HidesType(q.text("type")) {
		return writeJSON(w, []string{})
	}
	names, err := s.node.GroupNames(r.Context(), q.text("type"), f, int(limit))
	if err != nil {
		return err
	}
	return writeJSON(w, withoutNull(names))
}

func (s *Server) groupTypes(w http.ResponseWriter, r *http.Request) error {
	if err := readQuery(r).err; err != nil {
		return err
	}
	var all []view.GroupType
	for _, t := range s.node.Types() {
		v := view.GroupType{Name: t.TypeName()}
		for _, o := range group.Operations(t) {
			v.Operations = append(v.Operations, view.Operation{Name: o.Name, Query: o.Query, Argument: o.Argument, Result: o.Result})
		}
		all = append(all, v)
	}
	return writeJSON(w, withoutNull(all))
}

// GroupState returns the state of a group.
func (c *Client) GroupState(ctx context.Context, name string) (view.GroupState, error) {
	return fetch[view.GroupState](ctx, c, request{route: routeState, thing: name})
}

// KeepConnections makes the client keep n connections open between requests. Call it before the first one, if n run at a time. Otherwise
// most of them open a connection, and many requests use up the ports of the machine.
func (c *Client) KeepConnections(n int) { c.http.Transport.(*http.Transport).MaxIdleConnsPerHost = n }

// GroupNames implements group.Lister.
func (c *Client) GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) ([]string, error) {
	q := queryOf("limit", strconv.Itoa(limit), "used", strconv.FormatBool(f.Used), "type", typeName, "prefix", f.Prefix, "after", f.After)
	return fetch[[]string](ctx, c, request{route: routeNames, query: q})
}
