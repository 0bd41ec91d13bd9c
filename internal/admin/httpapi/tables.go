package httpapi

import (
	"context"
	"encoding/json"
	"iter"
	"math"
	"net/http"
	"strconv"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// The routes of tables and streams.
const (
	routeRows       = "GET /v1/groups/{name}/rows"
	routeItems      = "GET /v1/groups/{name}/follow/{stream}"
	routeTypedItems = "GET /v1/types/{type}/groups/{name}/follow/{stream}"
)

// Tables is what a Node also implements if its groups can have tables and streams.
type Tables interface {
	// GroupRows returns the tables of a group, or a page of one. It calls allow with the group's type first, and returns its error.
	GroupRows(ctx context.Context, name string, f view.RowFilter, allow func(typeName string) error) (view.GroupRows, error)
	// FollowJSON checks that the stream o.Name continues a position, and returns its items as group.FollowJSON does. If the position is of no use any
	// more, then or later, the error has the status 410.
	FollowJSON(ctx context.Context, o Operation, after group.Position) (iter.Seq2[group.Item[json.RawMessage], error], error)
}

// addTables adds the routes. Rows count as states, and followers as watches.
func (s *Server) addTables(add func(route string, e endpoint) *path, states *room) {
	node, ok := s.node.(Tables)
	if !ok {
		return
	}
	t := tableRoutes{s, node}
	rows := add(routeRows, t.groupRows)
	rows.secret, rows.shows, rows.slots = true, true, states
	for _, p := range []*path{add(routeItems, t.followItems), add(routeTypedItems, t.followItems)} {
		p.operates, p.secret, p.noTimeout, p.events, p.slots = true, true, true, true, s.watches
	}
}

type tableRoutes struct {
	*Server
	tables Tables
}

func (s tableRoutes) groupRows(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "table", "after", "reverse", "limit", "index", "key")
	f := view.RowFilter{Table: q.text("table"), After: q.text("after"), Reverse: q.flag("reverse"), Limit: int(min(q.number("limit"), math.MaxInt32))}
	f.Index, f.Key = q.text("index"), q.text("key")
	if q.err != nil {
		return q.err
	}
	name, err := thingOf(r)
	if err != nil {
		return err
	}
	who := callerOf(r)
	v, err := s.tables.GroupRows(r.Context(), name, f, func(typeName string) error { return who.Allow(name, typeName) })
	if err != nil {
		return err
	}
	s.log.Info("showed rows through the admin API", "by", who.name, "group", name, "table", f.Table, "from", r.RemoteAddr)
	return writeJSON(w, v)
}

// GroupRows returns the tables of a group, or a page of one.
func (c *Client) GroupRows(ctx context.Context, name string, f view.RowFilter) (view.GroupRows, error) {
	q := queryOf("limit", strconv.Itoa(f.Limit), "reverse", strconv.FormatBool(f.Reverse), "table", f.Table, "after", f.After, "index", f.Index, "key", f.Key)
	return fetch[view.GroupRows](ctx, c, request{route: routeRows, thing: name, query: q})
}
