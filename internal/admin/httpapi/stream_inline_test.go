package httpapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// probe answers the groups whose names begin with "probe". Its answer says whether it runs on the goroutine that reads. The query of the group
// "probe waits" waits with its context, and that of "probe hangs" without it.
func (n *streamNode) probe(ctx context.Context, name string) callstream.Answer {
	var done <-chan struct{}
	switch name {
	case "probe waits":
		done = ctx.Done()
	case "probe hangs":
	default:
		return callstream.Answer{}
	}
	if !strings.Contains(string(debug.Stack()), "serveRequests(") {
		return callstream.Answer{}
	}
	n.watches <- true
	select {
	case <-n.release:
	case <-done:
	}
	return callstream.Answer{Body: []byte("inline")}
}

func TestHazard299_AnInlineQueryHoldsUpNoOtherCall(t *testing.T) {
	t.Parallel()
	n := startStreamNode(t, 1)
	s := openRawStream(t, n)
	answers := make(chan *callstream.Answer, 1)
	go func() {
		for a := s.next(); a != nil; a = s.next() {
			answers <- a
		}
	}()
	number := uint64(0)
	ask := func(name string) { number++; s.query(number, name) }
	for _, name := range []string{"probe waits", "probe hangs"} {
		for inline := false; !inline; {
			for range 40 {
				ask("probe")
				<-answers
			}
			ask(name)
			select {
			case inline = <-n.watches:
			case <-answers: // the machine was busy, so the queries were not quick
			}
		}
		ask("probe")
		if a := <-answers; a.Number != number {
			t.Fatalf("%s: %+v", name, a)
		}
		n.release <- struct{}{}
		if a := <-answers; string(a.Body) != "inline" {
			t.Fatalf("%s: %+v", name, a)
		}
	}
}

// stallingWriter is the connection of a client that takes no more answers once the goroutine that reads has written one.
type stallingWriter struct {
	http.ResponseWriter
	stalled chan struct{}
	resume  <-chan struct{}
}

func (w stallingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w stallingWriter) Write(b []byte) (int, error) {
	if strings.Contains(string(debug.Stack()), "serveRequests(") {
		select {
		case w.stalled <- struct{}{}:
			<-w.resume
		case <-w.resume:
		}
	}
	return w.ResponseWriter.Write(b)
}

func TestHazard299_AnAnswerThatCannotBeWrittenHoldsUpNoRequest(t *testing.T) {
	t.Parallel()
	n := &streamNode{Node: admintest.New(), id: 1, watches: make(chan bool, 2)}
	server, err := httpapi.NewServer(n, httpapi.Options{Addr: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	stalled, resume := make(chan struct{}), make(chan struct{})
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		server.Handler().ServeHTTP(stallingWriter{w, stalled, resume}, r)
	}))
	t.Cleanup(web.Close)
	n.addr = web.Listener.Addr().String()
	s := openRawStream(t, n)
	answers := make(chan *callstream.Answer, 2)
	go func() {
		defer close(answers)
		for a := s.next(); a != nil; a = s.next() {
			answers <- a
		}
	}()
	number := uint64(0)
	for blocked := false; !blocked; {
		number++
		s.query(number, "probe")
		select {
		case <-answers:
		case <-stalled:
			blocked = true
		}
	}
	s.out.Write((&callstream.Request{Number: number + 1, Verb: callstream.Watch, Name: "g"}).Append(nil))
	<-n.watches
	close(resume)
	for _, want := range []uint64{number, number + 1} {
		if a := <-answers; a == nil || a.Number != want {
			t.Fatalf("%+v, want the answer to request %d", a, want)
		}
	}
}
