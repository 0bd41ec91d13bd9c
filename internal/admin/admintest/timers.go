package admintest

import (
	"context"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// CancelTimers implements admin.Node.
func (n *Node) CancelTimers(ctx context.Context, f view.TimerFilter) (int, error) {
	return 2, n.begin(ctx, "CancelTimers", f.Group, f.Operation, f.Key, f.Waiting)
}
