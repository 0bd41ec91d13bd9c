package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// The routes of the history of objects. GET /v1/history is older, and lists events.
const (
	routeChanges      = "GET /v1/groups/{name}/history"
	routePolicies     = "GET /v1/history/policies"
	routePlanRewind   = "POST /v1/rewind/plan"
	routeBeginRewind  = "POST /v1/rewind"
	routeLastRewind   = "GET /v1/rewind"
	routeCancelRewind = "POST /v1/rewind/cancel"
)

// maxPlans is how many dry runs of rewinds a node runs at a time.
const maxPlans = 4

// Undoer is the part of undo.Undoer that is not bound as a Write, which would need the role all.
type Undoer interface {
	History(ctx context.Context, name string, f view.HistoryFilter, allow func(typeName string) error) (view.History, error)
	Policies(ctx context.Context) ([]view.HistoryPolicy, error)
	Plan(ctx context.Context, o view.RewindOptions) (view.RewindPlan, error)
	Begin(ctx context.Context, o view.RewindOptions, by string) (view.Rewind, error)
	Status(ctx context.Context) (view.Rewind, error)
	Cancel(ctx context.Context, began time.Time) error
}

// Histories is what a Node also implements if its objects can keep history.
type Histories interface {
	// WithUndoer calls do once the node knows its fleet, and gives its error a kind. name is the group that do asks, or empty.
	WithUndoer(ctx context.Context, name string, do func(Undoer) (any, error)) (any, error)
}

// CancelRewindBody identifies a rewind, so that a late request cannot cancel the next one.
type CancelRewindBody struct {
	Began time.Time `json:"began"`
}

// addHistories adds the routes. Changes, plans and the failure of a rewind show data, so they have the rights of states.
func (s *Server) addHistories(add func(route string, e endpoint) *path, states *room) {
	node, ok := s.node.(Histories)
	if !ok {
		return
	}
	serve := func(do func(Undoer, *http.Request) (any, error)) endpoint {
		return func(w http.ResponseWriter, r *http.Request) error {
			if err := readQuery(r).err; err != nil && r.PathValue("name") == "" { // only the changes of an object take parameters
				return err
			}
			v, err := node.WithUndoer(r.Context(), r.PathValue("name"), func(u Undoer) (any, error) { return do(u, r) })
			if err != nil {
				return err
			}
			return writeJSON(w, v)
		}
	}
	add(routePolicies, serve(func(u Undoer, r *http.Request) (any, error) {
		all, err := u.Policies(r.Context())
		return withoutNull(all), err
	}))
	changes, plan, last := add(routeChanges, serve(s.changes)), add(routePlanRewind, s.untimed(serve(s.planRewind))), add(routeLastRewind, serve(lastRewind))
	changes.secret, changes.shows, changes.slots = true, true, states
	plan.secret, plan.shows, plan.reads, plan.noTimeout, plan.slots = true, true, true, true, newRoom(maxPlans, "dry runs of rewinds")
	last.secret, last.shows = true, true
	add(routeBeginRewind, serve(s.beginRewind)).edits = true
	add(routeCancelRewind, serve(s.cancelRewind)).edits = true
}

func (s *Server) changes(u Undoer, r *http.Request) (any, error) {
	q, who := readQuery(r, "table", "key", "operation", "since", "until", "before", "limit", "key_prefix", "json_names"), callerOf(r)
	f := view.HistoryFilter{Table: q.text("table"), Key: q.text("key"), Operation: q.text("operation"), Since: q.time("since"), Before: q.text("before")}
	f.Until, f.Limit = q.time("until"), int(min(q.number("limit"), math.MaxInt32))
	f.KeyPrefix, f.JSONNames = q.flag("key_prefix"), q.flag("json_names")
	name, err := thingOf(r)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	v, err := u.History(r.Context(), name, f, func(typeName string) error { return who.Allow(name, typeName) })
	if err == nil {
		s.log.Info("showed a history through the admin API", "by", who.name, "group", name, "table", f.Table, "from", r.RemoteAddr)
	}
	return v, err
}

// allowRewind returns an error unless the caller may reach all that a rewind could select. Unlike a scan, a rewind is not narrowed, since a
// part of it may be worse than none. The error names nothing of the selection.
func (r Rights) allowRewind(o view.RewindOptions) error {
	if r.Types != nil && !slices.Contains(r.Types, o.Type) {
		return newError(KindForbidden, "select one of them, as with --type, or use another token", "the token allows only groups of type "+strings.Join(r.Types, ", "))
	}
	return r.AllowName(cmp.Or(o.Name, o.Prefix))
}

// rewindOf returns the options in the body of a request, if the caller may reach their objects.
func rewindOf(r *http.Request) (o view.RewindOptions, err error) {
	if err := readJSON(r, &o); err != nil {
		return o, err
	}
	if o.To.IsZero() {
		return o, newError(KindInvalid, "give a time such as 2026-12-29T09:30:00Z", "to is missing")
	}
	for _, text := range []string{o.Name, o.Prefix, o.Type} {
		err = cmp.Or(err, checkText("the selection", text, maxName, "use printable characters"))
	}
	return o, cmp.Or(err, callerOf(r).allowRewind(o))
}

func describeRewind(o view.RewindOptions) string {
	return fmt.Sprintf("name %q, prefix %q, type %q, to %s", o.Name, o.Prefix, o.Type, timeText(o.To))
}

// planRewind only counts the groups outside the selection that the caller may not reach. Their types are not known here.
func (s *Server) planRewind(u Undoer, r *http.Request) (any, error) {
	o, err := rewindOf(r)
	if err != nil {
		return nil, err
	}
	who := callerOf(r)
	plan, err := u.Plan(r.Context(), o)
	if err == nil {
		s.log.Info("showed the plan of a rewind through the admin API", "by", who.name, "rewind", describeRewind(o), "from", r.RemoteAddr)
	}
	plan.Outside = slices.DeleteFunc(plan.Outside, func(name string) bool { return who.Types != nil || who.AllowName(name) != nil })
	return plan, err
}

// beginRewind also records a request whose outcome is unknown, since that rewind may run.
func (s *Server) beginRewind(u Undoer, r *http.Request) (any, error) {
	o, err := rewindOf(r)
	if err != nil {
		return nil, err
	}
	v, err := u.Begin(r.Context(), o, TokenOf(r.Context()))
	if err == nil {
		s.audit(r, "rewind", audit{group: o.Name, detail: describeRewind(o), attrs: withBody(o)})
	} else if call, is := errors.AsType[*group.CallError](err); r.Context().Err() != nil || is && call.Outcome == group.Unknown {
		s.audit(r, "rewind", audit{group: o.Name, detail: describeRewind(o) + "; its outcome is unknown", attrs: withBody(o, "error", err)})
	}
	return v, err
}

// lastRewind shows only the stage of a rewind that the caller may not reach. That says whether another one can begin.
func lastRewind(u Undoer, r *http.Request) (any, error) {
	v, err := u.Status(r.Context())
	if callerOf(r).allowRewind(v.RewindOptions) != nil {
		v = view.Rewind{Began: v.Began, Stage: v.Stage}
	}
	return v, err
}

func (s *Server) cancelRewind(u Undoer, r *http.Request) (any, error) {
	var body CancelRewindBody
	v, err := u.Status(r.Context())
	if err = cmp.Or(readJSON(r, &body), err, callerOf(r).allowRewind(v.RewindOptions)); err != nil {
		return nil, err
	}
	if v.Began.IsZero() || !v.Began.Equal(body.Began) {
		return nil, newError(KindRefused, "give began as GET /v1/rewind shows it", "no rewind that began at that time is running")
	}
	if err = u.Cancel(r.Context(), v.Began); err == nil {
		s.audit(r, "cancel_rewind", audit{group: v.Name, detail: describeRewind(v.RewindOptions), attrs: withBody(v.RewindOptions)})
	}
	return struct{}{}, err
}
