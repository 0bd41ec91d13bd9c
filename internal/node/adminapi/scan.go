package adminapi

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

var _ httpapi.Scans = (*Node)(nil)

// Schema implements httpapi.Scans.
func (n *Node) Schema(ctx context.Context) (relation.Schema, error) {
	return inFleet(ctx, n, "", func() (relation.Schema, error) { return n.Scanner().Schema(ctx) })
}

// Scan implements httpapi.Scans.
func (n *Node) Scan(ctx context.Context, s relation.Scan, emit func(relation.Batch) error) error {
	if err := n.AwaitFleet(ctx); err != nil {
		return err
	}
	err := n.Scanner().Scan(ctx, s, emit)
	if errors.Is(err, scan.ErrUnreadable) {
		return httpapi.NewError(httpapi.KindUnavailable, "try again, and see fleetctl doctor; fleetctl sql and export go on without such groups with --partial", err)
	}
	return APIError(err)
}
