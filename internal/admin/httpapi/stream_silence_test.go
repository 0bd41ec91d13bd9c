package httpapi_test

import (
	"context"
	"io"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// A pausedNode sends only its first beat until it resumes, like a node whose process is then paused.
type pausedNode struct {
	*streamNode
	greeted bool
	resume  chan struct{}
}

func (n *pausedNode) Beat() callstream.Answer {
	if n.greeted {
		<-n.resume
	}
	n.greeted = true
	return n.streamNode.Beat()
}

// Answer works on a query of the group "long" beyond its timeout, as a leader does.
func (n *pausedNode) Answer(ctx context.Context, q *callstream.Request, rights httpapi.Rights) callstream.Answer {
	if q.Name == "long" {
		<-ctx.Done() // another goroutine reads from here on
		<-n.release
	}
	return n.streamNode.Answer(ctx, q, rights)
}

type duplexRecorder struct{ *httptest.ResponseRecorder }

func (duplexRecorder) EnableFullDuplex() error { return nil }

// Like those of release 7, the command does not say when it was sent.
func TestHazard485_NoCommandStartsAfterALongSilence(t *testing.T) {
	const short, long = callstream.MaxDelay - time.Second, callstream.MaxDelay + time.Second
	for name, c := range map[string]struct {
		silence                time.Duration
		paused, watches, dated bool
		queries                bool
		starts                 bool
	}{
		"a short silence":            {silence: short, starts: true},
		"a long silence":             {silence: long},
		"a short pause":              {silence: short, paused: true, starts: true},
		"a long pause":               {silence: long, paused: true},
		"a watcher":                  {silence: long, watches: true, starts: true},
		"a watcher and a long pause": {silence: long + time.Second, watches: true, paused: true},
		"a long query":               {silence: long, queries: true, starts: true},
		"a newer client":             {silence: long, dated: true, starts: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &pausedNode{streamNode: &streamNode{Node: admintest.New(), watches: make(chan bool, 2)}}
			n.resume, n.release = make(chan struct{}), make(chan struct{})
			defer close(n.release)
			if c.paused {
				defer close(n.resume)
			} else {
				close(n.resume)
			}
			server, err := httpapi.NewServer(n, httpapi.Options{Addr: "127.0.0.1:0", Logger: quiet})
			if err != nil {
				t.Fatal(err)
			}
			body, out := io.Pipe()
			defer out.Close()
			r := httptest.NewRequestWithContext(t.Context(), "POST", "http://127.0.0.1"+callstream.Path, body)
			r.Header.Set("Content-Type", callstream.ContentType)
			r.Header.Set(httpapi.AdminHeader, "test")
			if c.dated {
				r.Header.Set(callstream.SentHeader, "1")
			}
			go server.Handler().ServeHTTP(duplexRecorder{httptest.NewRecorder()}, r)
			if c.watches {
				out.Write((&callstream.Request{Number: 1, Verb: callstream.Watch, Name: "g"}).Append(nil))
			}
			if c.queries {
				query := callstream.Request{Number: 1, Verb: callstream.Query, Name: "long", Overtime: time.Hour}
				out.Write(query.Append(nil))
			}

			time.Sleep(c.silence)
			out.Write((&callstream.Request{Number: 2, Verb: callstream.Command, Name: "slow", Timeout: time.Second}).Append(nil))
			synctest.Wait()
			if started := n.slow.Load() > 0; started != c.starts {
				t.Errorf("%s: the command has started: %v", name, started)
			}
		})
	}
}
