package fleet

import (
	"context"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/node/serve"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

var tallyLook = group.Query0(tallyType, "look", func(*tally) (int, error) {
	n := 0
	for i := range 200_000 { // takes longer than to be given the right to ask
		n += i
	}
	return n, nil
})

// encoded is a command target that only keeps the encoded call.
type encoded struct {
	group.Caller // for the rest of the interface
	body         []byte
}

func (e *encoded) Command(_ context.Context, _ string, body []byte, _ ...group.CallOption) ([]byte, error) {
	e.body = body
	return nil, rpc.ErrClosed
}
func (e *encoded) Query(ctx context.Context, name string, body []byte, opts ...group.CallOption) ([]byte, error) {
	return e.Command(ctx, name, body, opts...)
}

// A node can close while other nodes send more queries than it can answer.
func TestCloseEndsWhileOthersAsk(t *testing.T) {
	n := alone(t)
	route, err := n.router.Route(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	var asked encoded
	_, _ = tallyLook.Call(t.Context(), &asked, "g")
	request := rpc.AppendQuery(nil, route.Group, cancellation.Ticket{}, asked.body)
	answered := make(chan struct{}, 1)
	var ask func()
	ask = func() {
		n.server.Request(n.id, request, func(b []byte) {
			_, err := rpc.ReadAnswer(n.id, "g", b)
			if err == nil {
				select {
				case answered <- struct{}{}:
				default:
				}
			}
			if !errors.Is(err, engine.ErrStopped) {
				ask()
			}
		})
	}
	for range serve.QueriesWaiting / 2 {
		ask()
	}
	<-answered
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}
