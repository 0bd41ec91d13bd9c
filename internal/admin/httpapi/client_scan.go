package httpapi

import (
	"context"
	"errors"
	"iter"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// Schema implements relation.Source.
func (c *Client) Schema(ctx context.Context) (relation.Schema, error) {
	return relation.Schema{}, errors.ErrUnsupported
}

// Scan implements relation.Source.
func (c *Client) Scan(ctx context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) { yield(relation.Batch{}, errors.ErrUnsupported) }
}
