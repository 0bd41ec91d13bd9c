package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// Write declares a request that changes the fleet. B is the type of its body, and A that of its answer. The server, the
// client, the OpenAPI description and the fake node of tests all work from the declaration. Every write needs the role all.
type Write[B, A any] struct {
	route   string // with the names of its parameters, as in package api
	event   string // the kind of its event, after view.EventOperator
	summary string // for the OpenAPI description

	// check validates the body, if it is set. name is the node or group in the path, or empty.
	check func(name string, body B) error
	// audit describes a write that has succeeded. Without it, the log shows the body, and the event only the caller.
	audit func(B, A) audit
	// A write with parameters has no JSON body. fromQuery and toQuery convert between the parameters and B.
	fromQuery func(*query) B
	toQuery   func(B) url.Values
	// long allows a body with a list of groups.
	long bool
	// untimed lifts the time limit, for a write that visits every object.
	untimed bool
}

// audit is what the log and the event say about a write.
type audit struct {
	group, detail string // of the event
	attrs         []any  // of the log line
	message       string // replaces the usual message of the log line, and its method and path
}

// declaredWrite is a Write without its type parameters.
type declaredWrite struct {
	description
	event         string
	long, untimed bool
	// read returns the valid body of a request.
	read func(r *http.Request, name string, q *query) (body any, err error)
	// finish returns the answer to a write that has succeeded, and what the log says about it.
	finish func(body, result any) (answer any, done audit)
}

// writes has all declarations by route.
var writes = make(map[string]declaredWrite)

func declare[B, A any](w Write[B, A]) *Write[B, A] {
	d := description{summary: w.summary, body: reflect.TypeFor[B](), answer: reflect.TypeFor[A]()}
	d.route, d.query = parametersOf(w.route)
	if w.fromQuery != nil {
		d.body = nil
	}
	w.route = d.route
	read := func(r *http.Request, name string, q *query) (_ any, err error) {
		var body B
		if w.fromQuery != nil {
			body = w.fromQuery(q)
		} else if q.err == nil {
			err = readJSON(r, &body)
		}
		err = cmp.Or(q.err, err)
		if err == nil && w.check != nil {
			err = w.check(name, body)
		}
		return body, err
	}
	finish := func(body, result any) (any, audit) {
		answer, _ := result.(A)
		if w.audit == nil {
			return answer, audit{attrs: withBody(body)}
		}
		return answer, w.audit(body.(B), answer)
	}
	writes[w.route] = declaredWrite{d, w.event, w.long, w.untimed, read, finish}
	return &w
}

// WriteRoutes returns the routes of all writes, sorted.
func WriteRoutes() []string { return slices.Sorted(maps.Keys(writes)) }

// Binding is the function with which a node carries out the write of a route. Write.Runs and Write.Answers make one with the
// right types. name is the node or group in the path, or empty. A nil answer stands for the zero value.
type Binding struct {
	Route string
	Run   func(ctx context.Context, name string, body any) (answer any, err error)
}

// Answers binds the write to a function that returns its answer.
func (w *Write[B, A]) Answers(run func(ctx context.Context, name string, body B) (A, error)) Binding {
	return Binding{w.route, func(ctx context.Context, name string, body any) (any, error) { return run(ctx, name, body.(B)) }}
}

// Runs binds a write whose answer is empty.
func (w *Write[B, A]) Runs(run func(ctx context.Context, name string, body B) error) Binding {
	return Binding{w.route, func(ctx context.Context, name string, body any) (any, error) { return nil, run(ctx, name, body.(B)) }}
}

// serve carries out a request, and records it in the log and as an event.
func (w declaredWrite) serve(s *Server, bound Binding, out http.ResponseWriter, r *http.Request) error {
	name, err := thingOf(r)
	if err != nil {
		return err
	}
	body, err := w.read(r, name, readQuery(r, w.query...))
	if err != nil {
		return err
	}
	var answer any
	err = s.node.Change(r.Context(), func(ctx context.Context) (err error) {
		answer, err = bound.Run(ctx, name, body)
		return err
	})
	if err != nil {
		if w.untimed && KindOf(err) == KindUnknownOutcome { // it has changed some objects
			s.audit(r, w.event, audit{detail: "incomplete", attrs: withBody(body, "error", err)})
		}
		return err
	}
	answer, done := w.finish(body, answer)
	s.audit(r, w.event, done)
	return writeJSON(out, answer)
}

// withBody returns the attributes of a log line that begin with the body.
func withBody(body any, more ...any) []any {
	return append([]any{"body", fmt.Sprintf("%+v", body)}, more...)
}

func (s *Server) audit(r *http.Request, event string, a audit) {
	who := callerOf(r).name
	if a.message != "" {
		s.log.Info(a.message, slices.Concat([]any{"by", who}, a.attrs, []any{"from", r.RemoteAddr})...)
	} else {
		s.log.Info("changed through the admin API", append([]any{"by", who, "method", r.Method, "path", r.URL.Path, "from", r.RemoteAddr}, a.attrs...)...)
	}
	if typeName := r.PathValue("type"); typeName != "" {
		a.detail = "type " + typeName + ": " + a.detail
	}
	if a.detail != "" {
		a.detail += ", "
	}
	s.node.Note(view.Event{
		Kind: view.EventOperator + event, Node: r.PathValue("node"), Group: cmp.Or(a.group, r.PathValue("name")), Detail: a.detail + "by " + who,
	})
}

// Send sends the write to the client's node, and ignores the answer. name is the node or group in the path, or empty.
func (w *Write[B, A]) Send(ctx context.Context, c *Client, name string, body B) error {
	r, err := w.request(name, body)
	if err == nil {
		_, err = c.do(ctx, r)
	}
	return err
}

// Call is like Send, but returns the answer.
func (w *Write[B, A]) Call(ctx context.Context, c *Client, name string, body B) (answer A, err error) {
	r, err := w.request(name, body)
	if err != nil {
		return answer, err
	}
	return fetch[A](ctx, c, r)
}

func (w *Write[B, A]) request(name string, body B) (r request, err error) {
	r = request{route: w.route, thing: name, changes: true}
	if w.toQuery != nil {
		r.query, r.body = w.toQuery(body), []byte("{}")
	} else {
		r.body, err = encode(body)
	}
	return r, err
}
