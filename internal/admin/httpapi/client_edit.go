package httpapi

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Edit implements relation.Sink.
func (c *Client) Edit(ctx context.Context, e relation.Edit) ([]relation.Outcome, error) {
	e.Table = e.Table.Plain()
	return post[[]relation.Outcome](ctx, c, request{route: routeEdit, changes: !e.DryRun}, e)
}
