package applier

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

var (
	// ErrTransferring is returned while the leadership is being transferred.
	ErrTransferring error = protocol.NotProposed("the group is changing its leader")
	// ErrLeadershipLost is returned for a command whose leader was deposed, or whose member stopped, before the command
	// was committed. The next leader may still commit it.
	ErrLeadershipLost = errors.New("the leadership was lost before the command was committed")
	// ErrStopped is returned by a member or host that is shutting down.
	ErrStopped = errors.New("the member or its node has stopped")
	// ErrEntryPanicked is returned for the commands of an entry at which the leader's machine panicked. It matches ErrLeadershipLost.
	ErrEntryPanicked error = &specialCase{ErrLeadershipLost, "the command is committed, and the leader has stopped at its entry"}

	errSkipped = errors.New("an operator has skipped the command")
)

// ErrUnloaded is returned by a member that was unloaded. The caller loads it again, and repeats the call.
var ErrUnloaded = fmt.Errorf("its member was unloaded: %w", ErrStopped)

// ErrExportRefused is returned for a member whose log must not be exported, for example because it leads.
var ErrExportRefused = errors.New("the group may not need a recovery: look at it again")

// ErrBusy refuses a call because the member is kept by another one. It matches group.ErrOverloaded.
var ErrBusy error = &specialCase{group.ErrOverloaded, "the member is busy: try again, and see fleetctl doctor"}

// A specialCase matches another error, and has its own text.
type specialCase struct {
	of   error
	text string
}

func (e *specialCase) Error() string { return e.text }
func (e *specialCase) Unwrap() error { return e.of }
