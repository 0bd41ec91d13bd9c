package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// heartbeat is how often a watch without news sends an empty event, so that both sides notice a lost connection.
	heartbeat = 15 * time.Second
	// sendTimeout is how long a caller may take to receive an event.
	sendTimeout = time.Minute
	// lastEventID is the header with the id of the last event that the caller has. Browsers send it when they reconnect.
	lastEventID = "Last-Event-ID"
)

// The events that are errors. An answer is an event without a name.
const (
	eventRejected = "rejected" // the query returned an error; the watch continues
	eventEnd      = "end"      // nothing follows
	eventRetry    = "retry"    // the node cannot answer now, and the caller should connect again
)

// watch sends the answers to a query as server-sent events.
func (s *Server) watch(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "type", "arg")
	o, err := operationOf(r, q)
	if err != nil {
		return err
	}
	if o.Argument, err = argumentOf([]byte(q.text("arg"))); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	var events *eventStream
	for answer, err := range s.node.WatchJSON(ctx, o) { // a slow caller gets the newest answer next
		switch {
		case events == nil && err != nil && KindOf(err) != KindRejected:
			return err
		case events == nil:
			events = s.beginEvents(w, r)
			defer events.farewell()
			defer events.beat(cancel)()
		case ctx.Err() != nil, err != nil && s.node.Live() != nil:
			return nil // if the node stops, the stream ends without a last event: the caller can ask another node
		}
		more := events.tell(answer, err)
		if stayOf(r).sent(); !more {
			break
		}
	}
	if events == nil {
		return ctx.Err()
	}
	return nil
}

// eventStream sends server-sent events. The id of an event stands for what it says, so a caller that reconnects, to any node,
// gets only what differs from the last event that it has.
type eventStream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	request *http.Request
	last    string     // id of the last event
	mu      sync.Mutex // is held while an event is sent
}

func (s *Server) beginEvents(w http.ResponseWriter, r *http.Request) *eventStream {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // proxies must not wait for more
	w.WriteHeader(http.StatusOK)
	e := &eventStream{w: w, control: http.NewResponseController(w), request: r, last: r.Header.Get(lastEventID)}
	// A client that follows the standard begins each connection with an empty id, and adopts it at the first empty line, even that of a
	// heartbeat. This line keeps its position. It becomes part of the next event, so no client sees an additional one.
	if e.last != "" {
		fmt.Fprintf(w, "id: %s\n", e.last)
	}
	e.control.Flush()
	return e
}

// reconnects reports whether a request comes from an EventSource, and has failed for a reason that passes.
func reconnects(r *http.Request, e *Error) bool {
	return (e.Kind == KindUnavailable || e.Kind == KindOverloaded) && strings.Contains(r.Header.Get("Accept"), "text/event-stream")
}

// askToReconnect answers with a stream that has only an error. An EventSource connects again when a stream ends, but closes for good
// after any status other than 200. The pause is random, so that the watchers of a node that has restarted do not all come at once.
func (s *Server) askToReconnect(w http.ResponseWriter, r *http.Request, e *Error) {
	data, _ := json.Marshal(e) // it has only strings
	s.beginEvents(w, r)
	w.Write(retryEvent(data))
}

func retryEvent(data []byte) []byte {
	return fmt.Appendf(nil, "retry: %d\nevent: %s\ndata: %s\n\n", 1000+rand.IntN(2000), eventRetry, data)
}

// beat sends empty events until stop is called. It calls lost when the caller has gone.
func (s *eventStream) beat(lost func()) (stop func()) {
	var next *time.Timer
	s.mu.Lock()
	defer s.mu.Unlock()
	next = time.AfterFunc(heartbeat, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case next == nil:
		case s.write([]byte(":\n\n")):
			next.Reset(heartbeat)
		default:
			lost()
		}
	})
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		next.Stop()
		next = nil
	}
}

// farewell tells the caller if the stream ends because its token was removed. Nothing else may be sending.
func (s *eventStream) farewell() {
	if context.Cause(s.request.Context()) != error(errTokenRemoved) {
		return
	}
	data, _ := json.Marshal(errTokenRemoved) // it has only strings
	s.control.SetWriteDeadline(time.Now().Add(farewellTime))
	fmt.Fprintf(s.w, "event: %s\ndata: %s\n\n", eventEnd, data)
	s.control.Flush()
}

// send returns false if the caller has gone, or may not know more.
func (s *eventStream) send(parts ...[]byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(parts...)
}

func (s *eventStream) write(parts ...[]byte) bool {
	s.control.SetWriteDeadline(time.Now().Add(sendTimeout))
	if s.request.Context().Err() != nil { // only now, or the deadline could replace that of a token which is taken away
		s.control.SetWriteDeadline(time.Now().Add(farewellTime))
		return false
	}
	for _, b := range parts {
		if _, err := s.w.Write(b); err != nil {
			return false
		}
	}
	return s.control.Flush() == nil
}

// tell sends an answer or an error. It returns false after the last event.
func (s *eventStream) tell(answer []byte, err error) bool {
	name, data := "", orNull(answer)
	if err != nil {
		e := asError(err, false)
		data, _ = json.Marshal(e) // it has only strings
		switch name = eventEnd; {
		case e.Kind == KindRejected:
			name = eventRejected
		case reconnects(s.request, e):
			s.send(retryEvent(data))
			return false
		}
	}
	sum := fnv.New64a()
	fmt.Fprint(sum, name, "\n")
	sum.Write(data)
	id, text := fmt.Sprintf("%016x", sum.Sum64()), ""
	if name != "" {
		text = "event: " + name + "\n"
	}
	if id == s.last {
		return name != eventEnd
	}
	s.last = id
	return s.send(fmt.Appendf(nil, "id: %s\n%sdata: ", id, text), data, []byte("\n\n")) && name != eventEnd
}
