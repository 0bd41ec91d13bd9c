package engine

import (
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// Errors for the engine's callers inside this module. The errors that programs look for are in package group.
var (
	// ErrNotLeader is returned when the member that was asked does not lead its group.
	ErrNotLeader error = rsm.NotProposed("this member does not lead the group: ask the leader")
	// ErrRemoved is returned by a group that is being removed, or does not serve yet.
	ErrRemoved = rsm.ErrRemoved
	// ErrEnded is returned by a group that has ended itself. The command was not applied in it, and never will be. It
	// matches ErrRemoved.
	ErrEnded = rsm.ErrEnded
	// ErrDormant is returned by a group that has ended and lingers. It matches group.ErrNoGroup.
	ErrDormant = rsm.ErrDormant
	// ErrCommandNotDeployed and ErrTypeNotDeployed refuse what only some nodes know. They match group.ErrUnknownOperation and
	// group.ErrUnknownType, but the same call can succeed after a deploy.
	ErrCommandNotDeployed error = &notDeployedError{group.ErrUnknownOperation}
	ErrTypeNotDeployed    error = &notDeployedError{group.ErrUnknownType}

	// ErrTransferAborted is returned when a transfer of leadership did not finish in time, or another member was elected.
	ErrTransferAborted = errors.New("the leadership was not transferred: the new leader has not caught up or does not answer")
	// ErrGroupExists is returned when the host already has a member of the group.
	ErrGroupExists = errors.New("this node already hosts a member of the group")
	// ErrMalformed is returned for bytes that do not follow their format.
	ErrMalformed = rsm.ErrMalformed
	// ErrDiffers is why a member was stopped whose state is not the one that most members have at the same index.
	ErrDiffers = rsm.ErrDiffers
	// ErrUnknownVersion is returned for data in a format that this program does not know.
	ErrUnknownVersion = rsm.ErrUnknownVersion
)

type notDeployedError struct{ error }

func (e *notDeployedError) Unwrap() error        { return e.error }
func (*notDeployedError) Outcome() group.Outcome { return group.NotProposed }
