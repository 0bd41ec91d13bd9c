package httpapi

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// Edit implements relation.Sink.
func (c *Client) Edit(ctx context.Context, e relation.Edit) ([]relation.Outcome, error) {
	return nil, errors.ErrUnsupported
}
