package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/jsoninput"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// endpoint handles one method of a path. If it returns an error, the server sends the error as the answer, so the
// endpoint must not have written one.
type endpoint func(w http.ResponseWriter, r *http.Request) error

// path is a path with its methods.
type path struct {
	pattern   string
	methods   map[string]endpoint
	open      bool  // health and the files of the console: needs no token, and does not count as a request
	operates  bool  // runs an operation of a group
	keyed     bool  // takes the header Idempotency-Key
	secret    bool  // shows more than the state of the fleet, so that a token for reading is not enough
	shows     bool  // shows the state of a group
	edits     bool  // changes rows or states, past the program's checks
	reads     bool  // changes nothing, whatever its method
	noTimeout bool  // the endpoint limits its own time
	streams   bool  // the endpoint reads the body, which can be long
	events    bool  // answers with server-sent events
	narrows   bool  // shows nothing that a token with a prefix may not see
	slots     *room // nil for a path without methods
}

// changes says whether a request may change something.
func (p *path) changes(r *http.Request) bool { return changesState(r.Method) && !p.reads }

// TimeoutHeader is the header with the time limit of a request. A change may take longer than by default, up to longestChange.
const TimeoutHeader = "Raftfleet-Timeout"

// routes returns the handler of all paths.
func (s *Server) routes() http.Handler {
	mux := new(mux)
	for pattern, p := range s.paths() {
		mux.Handle(pattern, s.serve(p))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		restoreTLS(r)
		meterFor(r).parsed(r)
		s.connections.limitBody(w, r) // also for what the mux answers by itself
		mux.ServeHTTP(w, meterStream(w, r))
	})
}

// paths returns all paths by pattern. Each route other than a write must have a description in openapi.go.
func (s *Server) paths() map[string]*path {
	paths := map[string]*path{"/": {pattern: "/", narrows: true}}
	add := func(route string, e endpoint) *path {
		method, pattern, _ := strings.Cut(route, " ")
		if paths[pattern] == nil {
			paths[pattern] = &path{pattern: pattern, methods: make(map[string]endpoint), slots: s.slots}
		}
		paths[pattern].methods[method] = e
		return paths[pattern]
	}
	for q, ask := range s.node.Questions() {
		route, names := parametersOf(q)
		add(route, answer(ask, names)).reads = strings.HasPrefix(route, http.MethodPost)
	}
	for _, bound := range s.node.Writes() {
		write := writes[bound.Route]
		serve := func(w http.ResponseWriter, r *http.Request) error { return write.serve(s, bound, w, r) }
		if write.untimed {
			add(bound.Route, s.untimed(serve)).noTimeout = true
		} else {
			add(bound.Route, serve)
		}
	}
	for _, call := range []*path{add(routeCall, s.call), add(routeTypedCall, s.call), add(routeTransact, s.transact)} {
		call.operates, call.keyed, call.slots = true, true, s.calls
	}
	for _, query := range []*path{add(routeQuery, s.query), add(routeTypedQuery, s.query)} {
		query.operates, query.secret, query.reads, query.slots = true, true, true, s.calls
	}
	for _, watch := range []*path{add(routeWatch, s.watch), add(routeTypedWatch, s.watch)} {
		watch.operates, watch.secret, watch.noTimeout, watch.events, watch.slots = true, true, true, true, s.watches
	}
	s.addInside(add)
	s.addEdits(add)
	calls := add(routeCalls, s.streamCalls)
	calls.operates, calls.noTimeout, calls.streams, calls.slots = true, true, true, s.watches
	add(routeTimers, s.timers).slots = s.calls // it waits if the group has no leader
	add(routeOpenAPI, s.openAPI).narrows = true
	follow := add(routeFollow, s.follow)
	follow.noTimeout, follow.events, follow.slots = true, true, s.follows
	for route, e := range map[string]endpoint{routeBackup: s.backup, routeRestore: s.restore} {
		p := add(route, e)
		p.noTimeout, p.streams, p.reads, p.secret, p.slots = true, true, route == routeBackup, true, s.backups
	}
	add("GET /v1/events", s.events).noTimeout = true
	add("GET /livez", s.live).open = true
	add("GET /readyz", s.ready).open = true
	add("GET /caughtupz", s.caughtUp).open = true
	add("GET /metrics", s.showMetrics)
	add("GET /{$}", s.console).open = true
	add("GET /console/{file}", s.console).open = true
	if s.options.Profiles {
		add("GET /debug/pprof/{$}", profileIndex)
		for pattern, profile := range map[string]endpoint{"{profile}": profileNamed, "profile": profileCPU, "trace": profileTrace} {
			p := add("GET /debug/pprof/"+pattern, profile)
			p.noTimeout, p.secret = true, true
		}
	}
	return paths
}

// serve returns the handler of a path.
func (s *Server) serve(p *path) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		w.Header().Set("Cache-Control", "no-store")
		answer := &answered{ResponseWriter: w}
		defer func() {
			if v := recover(); v != nil {
				if v == http.ErrAbortHandler {
					panic(v)
				}
				e := panicked(s.log, r, v)
				if answer.status != 0 {
					panic(http.ErrAbortHandler)
				}
				writeError(answer, e)
			}
			s.metrics.observe(p.pattern, r.Method, answer.status, time.Since(began))
		}()
		err := s.dispatch(p, answer, r)
		if err == nil {
			return
		}
		changes := p.changes(r)
		e := asError(err, changes)
		if changes && e.Kind == KindInternal {
			s.log.Warn("a change that was asked for through the admin API failed", "method", r.Method, "path", r.URL.Path, "from", r.RemoteAddr, "error", err)
		}
		if p.events && e.Kind == KindInternal && s.node.Live() != nil {
			e = NewError(KindUnavailable, "", err) // whatever has stopped this node, another one can answer
		}
		if p.events && reconnects(r, e) {
			s.askToReconnect(answer, r, e)
			return
		}
		if writeError(answer, e); !p.streams {
			dropBody(answer, r, answer.status)
		}
	})
}

// panicked logs a panic, and returns what the caller may know.
func panicked(log *slog.Logger, r *http.Request, v any) *Error {
	log.Error("the admin API failed to serve a request", "method", r.Method, "path", r.Pattern, "panic", v, "stack", string(debug.Stack()))
	return newError(KindInternal, kinds[KindInternal].remedy, "the node failed to serve this request")
}

func (s *Server) dispatch(p *path, w http.ResponseWriter, r *http.Request) error {
	expected := r.Header.Get(callstream.FleetHeader)
	if expected != "" {
		w.Header().Set(callstream.FleetCheckedHeader, "1")
	}
	if !p.open {
		who, err := s.guard.Load().check(r)
		if err == nil {
			err = who.mayNot(p, r)
		}
		if err != nil {
			return err
		}
		ctx, leave := s.enter(w, r, who)
		defer leave()
		ctx = quota.WithCrowding(ctx, quota.Crowding{Crowded: s.crowded})
		r = r.WithContext(quota.WithToken(context.WithValue(ctx, callerKey{}, who), who.sharer))
		if err := s.node.Opening(); err != nil {
			return err
		}
		if err := s.checkFleet(expected); err != nil {
			return err
		}
	} else if r.URL.Path == "/readyz" && s.node.Opening() == nil && s.checkFleet(expected) != nil {
		// A caller with several addresses then tries the next. Without a token, it does not learn the name.
		return newError(KindRefused, "", "this node is not in the expected fleet").withStatus(http.StatusPreconditionFailed)
	}
	if p.methods == nil {
		return newError(KindNotFound, "the paths begin with /v1/; health is at /livez and /readyz. A proxy must remove its prefix, and leave %2F in names as it is", fmt.Sprintf("there is no path %s here", r.URL.Path))
	}
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	do := p.methods[method]
	if do == nil {
		allowed := slices.Sorted(maps.Keys(p.methods))
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		return newError(KindInvalid, "use "+strings.Join(allowed, " or "), fmt.Sprintf("%s is not a method of %s", r.Method, p.pattern)).withStatus(http.StatusMethodNotAllowed)
	}
	if err := p.refuseKey(r); err != nil {
		return err
	}
	if !p.open {
		y := &stay{server: s, user: quota.UserOf(r.Context(), r.PathValue("name")), watch: p.events}
		defer y.end()
		defer streamOf(r).count()
		if err := y.begin(p, method, r); err != nil {
			meterFor(r).refused(r)
			return err
		}
		r = r.WithContext(jsoninput.WithMeter(context.WithValue(r.Context(), stayKey{}, y), y))
		s.connections.accepted(w, r)
	}
	if !p.noTimeout {
		timeout, most := readTimeout, readTimeout
		if p.changes(r) {
			timeout, most = changeTimeout, longestChange
		} else if p.operates && p.reads { // a query
			most = longestChange
		}
		if text := r.Header.Get(TimeoutHeader); text != "" {
			own, err := time.ParseDuration(text)
			if err != nil || own <= 0 {
				return newError(KindInvalid, "use a duration greater than zero such as 5s", fmt.Sprintf("%s is %q, which is no duration greater than zero", TimeoutHeader, text))
			}
			if timeout = min(most, own); timeout > changeTimeout { // the server's deadline would drop the answer
				http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout + sendTimeout))
			}
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		r = r.WithContext(ctx)
	}
	return do(w, r)
}

// untimed lets the endpoint of a path with noTimeout work until its caller leaves or the server stops.
func (s *Server) untimed(e endpoint) endpoint {
	return func(w http.ResponseWriter, r *http.Request) error {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.life, cancel)()
		http.NewResponseController(w).SetWriteDeadline(time.Now().Add(longestChange)) // the server's deadline would drop the answer
		return e(w, r.WithContext(ctx))
	}
}

// answered records the status of the answer.
type answered struct {
	http.ResponseWriter
	status int
}

func (a *answered) WriteHeader(status int) {
	if a.status == 0 {
		a.status = status
	}
	a.ResponseWriter.WriteHeader(status)
}

func (a *answered) Write(b []byte) (int, error) {
	if a.status == 0 {
		a.status = http.StatusOK
	}
	return a.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (a *answered) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// writeJSON encodes before it answers, so that it can still return an error.
func writeJSON(w http.ResponseWriter, v any) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return fmt.Errorf("the answer cannot be written as JSON: %w", err)
	}
	return writeRaw(w, b.Bytes())
}

func writeRaw(w http.ResponseWriter, b []byte) error {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(http.StatusOK)
	w.Write(b) // an error means that the caller has gone
	return nil
}

func writeError(w http.ResponseWriter, e *Error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch e.Status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	status := cmp.Or(e.Status, kinds[e.Kind].status, http.StatusInternalServerError)
	var b bytes.Buffer
	json.NewEncoder(&b).Encode(e)
	w.Header().Set("Content-Length", strconv.Itoa(b.Len())) // so it is complete before the request is
	w.WriteHeader(status)
	w.Write(b.Bytes())
}
