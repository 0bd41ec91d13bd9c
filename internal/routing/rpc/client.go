package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// Client sends requests to nodes. A request to its own node is served here, so callers need not treat that node
// differently.
type Client struct {
	Self  ident.NodeID
	Serve func(ctx context.Context, from ident.NodeID, request []byte) ([]byte, error)
	Wire  Wire
	Exec  *scheduler.Scope
}

// ServeTimeout limits how long a node works on a request. Commands and queries have no such limit.
const ServeTimeout = 10 * time.Second

// MoveTimeout takes the place of ServeTimeout if the state of a group moves. The streams end much earlier when nothing moves.
const MoveTimeout = 24 * time.Hour

// TimeoutOf returns how long a node works on a request.
func TimeoutOf(request []byte) time.Duration {
	if len(request) > 0 && slices.Contains([]Operation{OpForwardMove, OpReadState, OpQuestion}, Operation(request[0])) {
		return MoveTimeout
	}
	return ServeTimeout
}

// AskTimeout bounds one request to one node.
const AskTimeout = 3 * time.Second

// Ask sends a request to a node, and returns its answer.
func (c *Client) Ask(ctx context.Context, to ident.NodeID, request []byte) ([]byte, error) {
	return c.AskFor(ctx, to, request, AskTimeout)
}

// AskFor is like Ask, but with the given timeout. If the node does not answer in time, but ctx has time left, the error
// is ErrNoAnswer: another node may answer.
func (c *Client) AskFor(ctx context.Context, to ident.NodeID, request []byte, timeout time.Duration) (answer []byte, err error) {
	asking, cancel := c.Exec.WithTimeout(ctx, timeout)
	defer cancel()
	if to == c.Self {
		answer, err = c.Serve(asking, to, request)
	} else if answer, err = c.Wire.Call(asking, to, request); err == nil {
		return ReadAnswer(to, "", answer)
	}
	// A timeout within the request can end a moment before that of asking.
	if err != nil && ctx.Err() == nil && (asking.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		return nil, fmt.Errorf("node %s, within %s: %w", to, timeout, ErrNoAnswer)
	}
	return answer, err
}

// AskAll sends a request to all the nodes at once, and calls take with each answer or error, one at a time. It returns when
// all nodes have answered, or had the timeout to do so.
func AskAll[T any](ctx context.Context, c *Client, nodes []ident.NodeID, request []byte, timeout time.Duration, take func(from ident.NodeID, answer T, err error)) {
	var mu sync.Mutex
	_ = c.Exec.Each(len(nodes), len(nodes), func(i int) error {
		answer, err := Decoded[T](c.AskFor(ctx, nodes[i], request, timeout))
		mu.Lock()
		defer mu.Unlock()
		take(nodes[i], answer, err)
		return nil
	})
}
