package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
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

// Histories is what a Node also implements if its objects can keep history. See undo.Undoer.
type Histories interface {
	History(ctx context.Context, name string, f view.HistoryFilter, allow func(typeName string) error) (view.History, error)
	HistoryPolicies(ctx context.Context) ([]view.HistoryPolicy, error)
	// PlanRewind only counts the groups outside the selection that the rights do not reach.
	PlanRewind(ctx context.Context, o view.RewindOptions, r Rights) (view.RewindPlan, error)
	BeginRewind(ctx context.Context, o view.RewindOptions, by string) (view.Rewind, error)
	LastRewind(ctx context.Context) (view.Rewind, error)
	CancelRewind(ctx context.Context, began time.Time) error
}

// CancelRewindBody identifies a rewind, so that a late request cannot cancel the next one.
type CancelRewindBody struct {
	Began time.Time `json:"began"`
}

type historyRoutes struct {
	*Server
	histories Histories
}

// addHistories adds the routes. Changes, plans and the failure of a rewind show data, so they have the rights of states.
func (s *Server) addHistories(add func(route string, e endpoint) *path, states *room) {
	node, ok := s.node.(Histories)
	if !ok {
		return
	}
	h := historyRoutes{s, node}
	add(routePolicies, h.policies)
	changes, plan, rewind := add(routeChanges, h.changes), add(routePlanRewind, s.untimed(h.plan)), add(routeLastRewind, h.last)
	changes.secret, changes.shows, changes.slots = true, true, states
	plan.secret, plan.shows, plan.reads, plan.noTimeout, plan.slots = true, true, true, true, newRoom(maxPlans, "dry runs of rewinds")
	rewind.secret, rewind.shows = true, true
	add(routeBeginRewind, h.begin).edits = true
	add(routeCancelRewind, h.cancel).edits = true
}

func (s historyRoutes) policies(w http.ResponseWriter, r *http.Request) error {
	if err := readQuery(r).err; err != nil {
		return err
	}
	all, err := s.histories.HistoryPolicies(r.Context())
	if err != nil {
		return err
	}
	return writeJSON(w, withoutNull(all))
}

func (s historyRoutes) changes(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "table", "key", "operation", "since", "before", "limit")
	f := view.HistoryFilter{Table: q.text("table"), Key: q.text("key"), Operation: q.text("operation"), Since: q.time("since"), Before: q.text("before")}
	f.Limit = int(min(q.number("limit"), math.MaxInt32))
	name, err := thingOf(r)
	if err = cmp.Or(q.err, err); err != nil {
		return err
	}
	who := callerOf(r)
	v, err := s.histories.History(r.Context(), name, f, func(typeName string) error { return who.Allow(name, typeName) })
	if err != nil {
		return err
	}
	s.log.Info("showed a history through the admin API", "by", who.name, "group", name, "table", f.Table, "from", r.RemoteAddr)
	return writeJSON(w, v)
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
	if err := cmp.Or(readQuery(r).err, readJSON(r, &o)); err != nil {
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

func (s historyRoutes) plan(w http.ResponseWriter, r *http.Request) error {
	o, err := rewindOf(r)
	if err != nil {
		return err
	}
	who := callerOf(r)
	plan, err := s.histories.PlanRewind(r.Context(), o, who.Rights)
	if err != nil {
		return err
	}
	s.log.Info("showed the plan of a rewind through the admin API", "by", who.name, "rewind", describeRewind(o), "from", r.RemoteAddr)
	return writeJSON(w, plan)
}

func (s historyRoutes) begin(w http.ResponseWriter, r *http.Request) error {
	o, err := rewindOf(r)
	if err != nil {
		return err
	}
	v, err := s.histories.BeginRewind(r.Context(), o, TokenOf(r.Context()))
	if err != nil {
		return err
	}
	s.audit(r, "rewind", audit{group: o.Name, detail: describeRewind(o), attrs: withBody(o)})
	return writeJSON(w, v)
}

// last shows only the stage of a rewind that the caller may not reach. That says whether another one can begin.
func (s historyRoutes) last(w http.ResponseWriter, r *http.Request) error {
	if err := readQuery(r).err; err != nil {
		return err
	}
	v, err := s.histories.LastRewind(r.Context())
	if err != nil {
		return err
	}
	if callerOf(r).allowRewind(v.RewindOptions) != nil {
		v = view.Rewind{Began: v.Began, Stage: v.Stage}
	}
	return writeJSON(w, v)
}

func (s historyRoutes) cancel(w http.ResponseWriter, r *http.Request) error {
	var body CancelRewindBody
	if err := cmp.Or(readQuery(r).err, readJSON(r, &body)); err != nil {
		return err
	}
	v, err := s.histories.LastRewind(r.Context())
	if err != nil {
		return err
	}
	if err := callerOf(r).allowRewind(v.RewindOptions); err != nil {
		return err
	}
	if v.Began.IsZero() || !v.Began.Equal(body.Began) {
		return newError(KindRefused, "give began as GET /v1/rewind shows it", "no rewind that began at that time is running")
	}
	if err := s.histories.CancelRewind(r.Context(), v.Began); err != nil {
		return err
	}
	s.audit(r, "cancel_rewind", audit{group: v.Name, detail: describeRewind(v.RewindOptions), attrs: withBody(v.RewindOptions)})
	return writeJSON(w, struct{}{})
}
