package httpapi_test

import (
	"context"
	"runtime/debug"
	"strings"
	"testing"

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
