package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"github.com/raftfleet/raftfleet/fleet/view"
)

const routeTimers = "GET /v1/groups/{name}/timers"

func (s *Server) timers(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "operation", "after", "limit", "failed")
	name, err := thingOf(r)
	which := view.TimerQuery{Group: name, Operation: q.text("operation"), After: q.text("after"), Limit: int(min(q.number("limit"), 1<<30))}
	which.Failed = q.flag("failed")
	if err == nil && which.Operation != "" {
		err = checkName("operation", which.Operation)
	}
	if err = cmp.Or(q.err, err); err != nil {
		return err
	}
	v, err := s.node.Timers(r.Context(), which)
	if err != nil {
		return err
	}
	return writeJSON(w, v)
}

// Timers returns a page of the timers of a group.
func (c *Client) Timers(ctx context.Context, which view.TimerQuery) (view.Timers, error) {
	q := queryOf("limit", strconv.Itoa(which.Limit), "operation", which.Operation, "after", which.After)
	if which.Failed {
		q.Set("failed", "true")
	}
	return fetch[view.Timers](ctx, c, request{route: routeTimers, thing: which.Group, query: q})
}
