package httpapi

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// fetch sends a request, and reads its answer.
func fetch[T any](ctx context.Context, c *Client, r request) (v T, err error) {
	b, err := c.do(ctx, r)
	if err == nil {
		err = c.decode(b, &v)
	}
	return v, err
}

// post is fetch for a request with a JSON body.
func post[T any](ctx context.Context, c *Client, r request, body any) (v T, err error) {
	if r.body, err = encode(body); err != nil {
		return v, err
	}
	return fetch[T](ctx, c, r)
}

// timeText formats the value of a parameter for queryOf. It is empty for the zero time.
func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// queryOf returns parameters from pairs of a name and a value. It leaves out those whose value is empty.
func queryOf(pairs ...string) url.Values {
	q := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			q.Set(pair[0], pair[1])
		}
	}
	return q
}

// ifSet formats the value of a parameter for queryOf. It is empty for false and 0.
func ifSet[T comparable](v T) string {
	if v == *new(T) {
		return ""
	}
	return fmt.Sprint(v)
}

// AddGroup sends the write AddGroup for a group whose members may be on any node.
func (c *Client) AddGroup(ctx context.Context, name, typeName string, replicas int, restore bool) error {
	return AddGroup.Send(ctx, c, name, AddBody{Type: typeName, Replicas: replicas, Restore: restore})
}

// Call runs a command and returns its JSON result. To repeat a command whose outcome was
// unknown, pass the CommandID of the *Error: it is applied once.
func (c *Client) Call(ctx context.Context, o Operation, commandID string) ([]byte, error) {
	q := queryOf("type", o.Type, "command_id", commandID)
	result, err := c.do(ctx, request{route: "POST /v1/groups/{name}/call/{op}", thing: o.Group, op: o.Name, query: q, key: o.Key, body: o.Argument, changes: true})
	return result, withKey(err, o.Key)
}

// Query runs a query. By default it is linearizable. With local it reads the state of the node, however old; with stale > 0, a state
// that is at most this old.
func (c *Client) Query(ctx context.Context, o Operation, local bool, stale time.Duration) ([]byte, error) {
	q := queryOf("type", o.Type, "local", ifSet(local), "stale", ifSet(max(stale, 0)), "as_of", timeText(o.AsOf))
	return c.do(ctx, request{route: "POST /v1/groups/{name}/query/{op}", thing: o.Group, op: o.Name, query: q, body: o.Argument})
}

// Events returns the events after the given one. With wait it waits up to half a minute for the next one, and may return none.
func (c *Client) Events(ctx context.Context, after uint64, wait bool) ([]view.Event, error) {
	return fetch[[]view.Event](ctx, c, request{route: "GET /v1/events", query: queryOf("after", ifSet(after), "wait", ifSet(wait))})
}

// Live returns an error of KindUnhealthy when the process should be restarted.
func (c *Client) Live(ctx context.Context) error {
	_, err := c.do(ctx, request{route: "GET /livez"})
	return err
}

// Ready returns an error of KindUnhealthy when the node should get no new work.
func (c *Client) Ready(ctx context.Context) error {
	_, err := c.do(ctx, request{route: "GET /readyz"})
	return err
}
