package fleet

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
)

// CancelTimers removes timers of a group for good, and returns how many. The group is not told. [Node.Timers] lists its timers, and
// which of them wait for a build. The errors are those of a command, and [group.ErrInvalidArgument] if the filter
// lacks Group or Operation, or has both Key and Waiting. After an error some timers may be canceled, and it can be
// called again.
func (n *Node) CancelTimers(ctx context.Context, f view.TimerFilter) (canceled int, err error) {
	if f.Group == "" || f.Operation == "" || f.Waiting && f.Key != "" {
		return 0, fmt.Errorf("fleet: cancel timers: name their group and their operation, and either a key or those that wait: %w", group.ErrInvalidArgument)
	}
	for {
		request := protocol.CancelTimers{Operation: f.Operation, Waiting: f.Waiting, Key: []byte(f.Key)}.Request()
		result := n.poster.Post(ctx, coordinator.Address{Name: f.Group}, request)[0]
		if result.Err != nil {
			return canceled, fmt.Errorf("fleet: cancel timers: %w", result.Err)
		}
		if canceled += int(result.Value.Number); result.Value.Number < schedule.MostCanceledTimers {
			return canceled, nil
		}
	}
}
