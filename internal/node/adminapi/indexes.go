package adminapi

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

var _ httpapi.Indexes = (*Node)(nil)

// WithIndexer implements httpapi.Indexes.
func (n *Node) WithIndexer(ctx context.Context, do func(httpapi.Indexer) (any, error)) (any, error) {
	return inFleet(ctx, n, "", func() (any, error) { return do(n.Backend) })
}
