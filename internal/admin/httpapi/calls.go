package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"
)

// Operation is an operation of a group, with its argument.
type Operation struct {
	Group, Name string
	// Type is the type of the group, or empty. With a type whose groups are created on demand, the group need not exist.
	Type string
	// Argument is JSON. It is empty for an operation without an argument.
	Argument []byte
	// Rights are those of the caller. The node checks the type.
	Rights Rights
	// Key is the key of a command, see group.WithKey, or empty.
	Key string
	// AsOf is the time of a query of the past, see group.AsOf, or zero.
	AsOf time.Time
	// BeginWait is called by the node before a command waits, at most once. An error ends the command. It may be nil.
	BeginWait func() error
}

// operationOf reads what all calls have in common, but not the argument.
func operationOf(r *http.Request, q *query) (o Operation, err error) {
	if q.err != nil {
		return o, q.err
	}
	if o.Group, err = thingOf(r); err != nil {
		return o, err
	}
	o.Name, o.Type = cmp.Or(r.PathValue("op"), r.PathValue("stream")), q.text("type")
	if inPath := r.PathValue("type"); inPath != "" {
		if o.Type != "" && o.Type != inPath {
			return o, newError(KindInvalid, "leave out the parameter type", fmt.Sprintf("the path has the type %q, and the parameter %q", inPath, o.Type))
		}
		o.Type = inPath
	}
	o.Rights = callerOf(r).Rights
	return o, checkName("the operation", o.Name)
}

// withBody adds the argument, which is the body of the request. needsLeader is false for a query that any member may answer.
func (o Operation) withBody(r *http.Request, needsLeader bool) (_ Operation, err error) {
	if takesTurn(needsLeader, len(bodyOf(r))) {
		err = stayOf(r).awaitTurn(r.Context())
	}
	if err == nil {
		o.Argument, err = argumentOf(bodyOf(r))
	}
	return o, err
}

func (s *Server) call(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "type", "command_id")
	o, err := operationOf(r, q)
	if err == nil {
		o, err = o.withBody(r, true)
	}
	if err == nil {
		o.Key, err = keyOf(r)
	}
	if err != nil {
		return err
	}
	if o.Key != "" && q.text("command_id") != "" {
		return newError(KindInvalid, "repeat the command as it was sent first: with its key, or with its id", "the header "+KeyHeader+" and the parameter command_id exclude each other")
	}
	o.BeginWait = func() error { return s.beginWait(w, r) }
	result, err := s.node.CallJSON(r.Context(), o, q.text("command_id"))
	if stayOf(r).leaveTurn(); err != nil {
		return withKey(err, o.Key)
	}
	return writeRaw(w, orNull(result))
}

func (s *Server) query(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "type", "local", "stale", "as_of")
	local, stale, asOf := q.flag("local"), q.duration("stale"), q.time("as_of")
	if local && stale > 0 {
		q.fail("choose one", "local and stale exclude each other")
	}
	o, err := operationOf(r, q)
	if err == nil {
		o, err = o.withBody(r, !local && stale == 0)
	}
	if err != nil {
		return err
	}
	o.AsOf = asOf
	result, err := s.node.QueryJSON(r.Context(), o, local, stale)
	if stayOf(r).leaveTurn(); err != nil {
		return err
	}
	return writeRaw(w, orNull(result))
}

// orNull returns null if an operation has no result, since every answer is JSON.
func orNull(b []byte) []byte {
	if len(b) == 0 {
		return []byte("null")
	}
	return b
}

func (s *Server) events(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "after", "wait")
	after, wait := q.number("after"), q.flag("wait")
	if q.err != nil {
		return q.err
	}
	limit := readTimeout
	if wait {
		place, err := s.takePlace(s.waits, stayOf(r).user)
		if err != nil {
			return err
		}
		defer place.Release()
		limit = eventWait
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	v, err := s.node.Events(ctx, after, wait)
	// A wait without new events is no failure: the caller asks again.
	over := wait && ctx.Err() != nil && r.Context().Err() == nil
	if err != nil && !over {
		return err
	}
	return writeJSON(w, withoutNull(v))
}

type health struct {
	OK bool `json:"ok"`
}

func (s *Server) live(w http.ResponseWriter, r *http.Request) error {
	s.prove(w, r)
	return answerHealth(w, s.node.Live(), "restart the process")
}

func (s *Server) ready(w http.ResponseWriter, r *http.Request) error {
	return answerHealth(w, s.node.Ready(), "send new work to another node")
}

func (s *Server) caughtUp(w http.ResponseWriter, r *http.Request) error {
	// Callers share the result of a check, so one that hangs up must not fail it for the others.
	return answerHealth(w, s.node.CaughtUp(s.life),
		"wait before you stop another node; if this lasts, see fleetctl doctor")
}

func answerHealth(w http.ResponseWriter, err error, remedy string) error {
	if err == nil {
		return writeJSON(w, health{OK: true})
	}
	return newError(KindUnhealthy, remedy, err.Error())
}
