package httpapi

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// Edit implements relation.Sink.
func (c *Client) Edit(ctx context.Context, e relation.Edit) ([]relation.Outcome, error) {
	body, err := encode(e)
	if err != nil {
		return nil, err
	}
	return fetch[[]relation.Outcome](ctx, c, request{route: routeEdit, body: body, changes: !e.DryRun})
}
