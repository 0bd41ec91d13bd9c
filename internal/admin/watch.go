package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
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

// news is an answer to a watched query, or an error.
type news struct {
	answer []byte
	err    error
}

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
	defer context.AfterFunc(s.life, cancel)()
	answers := make(chan news) // without a buffer: a slow caller gets the newest answer next
	defer func() {
		cancel()
		for range answers { // until the goroutine has ended
		}
	}()
	go func() {
		defer close(answers)
		for answer, err := range s.node.WatchJSON(ctx, o) {
			select {
			case answers <- news{answer, err}:
			case <-ctx.Done():
				return
			}
		}
	}()
	first, more := <-answers
	switch {
	case !more:
		return ctx.Err()
	case first.err != nil && KindOf(first.err) != KindRejected:
		return first.err
	}
	events := s.beginEvents(w, r)
	beats := time.NewTicker(heartbeat)
	defer beats.Stop()
	for more = events.tell(first); more; {
		select {
		case next, open := <-answers:
			// If the node stops, the stream ends without a last event: the caller can ask another node.
			more = open && ctx.Err() == nil && events.tell(next)
		case <-beats.C:
			more = events.send(":\n\n")
		}
	}
	return nil
}

// eventStream sends server-sent events. The id of an event stands for what it says, so a caller that reconnects, to any node,
// gets only what differs from the last event that it has.
type eventStream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	last    string      // id of the last event
	allowed func() bool // false when the token of the caller was taken away
}

func (s *Server) beginEvents(w http.ResponseWriter, r *http.Request) *eventStream {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // proxies must not wait for more
	w.WriteHeader(http.StatusOK)
	e := &eventStream{
		w: w, control: http.NewResponseController(w), last: r.Header.Get(lastEventID),
		allowed: func() bool { return s.guard.Load().allowsStill(r) },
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
	fmt.Fprintf(w, "retry: %d\nevent: %s\ndata: %s\n\n", 1000+rand.IntN(2000), eventRetry, data)
}

// send returns false if the caller has gone, or may not know more.
func (s *eventStream) send(text string) bool {
	if !s.allowed() {
		return false
	}
	s.control.SetWriteDeadline(time.Now().Add(sendTimeout))
	_, err := io.WriteString(s.w, text)
	return err == nil && s.control.Flush() == nil
}

// tell sends an event. It returns false after the last one.
func (s *eventStream) tell(n news) bool {
	name, data := "", orNull(n.answer)
	if n.err != nil {
		name = eventEnd
		if KindOf(n.err) == KindRejected {
			name = eventRejected
		}
		data, _ = json.Marshal(asError(n.err, false)) // it has only strings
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
	return s.send(fmt.Sprintf("id: %s\n%sdata: %s\n\n", id, text, data)) && name != eventEnd
}
