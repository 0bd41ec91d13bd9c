package applier

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

var (
	// ErrTransferring is returned while the leadership is being transferred.
	ErrTransferring = errortable.ErrTransferring
	// ErrLeadershipLost is returned for a command whose leader was deposed, or whose member stopped, before the command
	// was committed. The next leader may still commit it.
	ErrLeadershipLost = errortable.ErrLeadershipLost
	// ErrStopped is returned by a member or host that is shutting down.
	ErrStopped = errortable.ErrStopped
	// ErrEntryPanicked is returned for the commands of an entry at which the leader's machine panicked. It matches ErrLeadershipLost.
	ErrEntryPanicked = errortable.SpecialCase(ErrLeadershipLost,
		"the command is committed, and the leader has stopped at its entry")

	errSkipped = errors.New("an operator has skipped the command")
)

// ErrUnloaded is returned by a member that was unloaded. The caller loads it again, and repeats the call.
var ErrUnloaded = fmt.Errorf("its member was unloaded: %w", ErrStopped)

// ErrExportRefused is returned for a member whose log must not be exported, for example because it leads.
var ErrExportRefused = errors.New("the group may not need a recovery: look at it again")

// ErrBusy refuses a call because the member is kept by another one. It matches group.ErrOverloaded.
var ErrBusy = errortable.SpecialCase(group.ErrOverloaded,
	"the member is busy: try again, and see fleetctl doctor")
