package engine

import (
	"errors"

	"github.com/raftfleet/raftfleet/group"
)

// Errors for the engine's callers inside this module. The errors that programs look for are in package group.
var (
	// ErrNotLeader is returned when the member that was asked does not lead its group.
	ErrNotLeader error = notProposed("this member does not lead the group: ask the leader")
	// ErrTransferring is returned while the leadership is being transferred.
	ErrTransferring error = notProposed("the group is changing its leader: try again")
	// ErrRemoved is returned by a group that is being removed, or does not serve yet.
	ErrRemoved error = notProposed("the group is being removed, or waits for the end of a restore: check whether another group has its name, and see fleetctl doctor")
	// ErrEnded is returned by a group that has ended itself. The command was not applied in it, and never will be. It
	// matches ErrRemoved.
	ErrEnded error = endedError{}
	// ErrNoSession is returned by SessionClient.Begin before a session is registered.
	ErrNoSession error = notProposed("no session is registered yet: call Establish first")

	// ErrLeadershipLost is returned for a command whose leader was deposed, or whose member stopped, before the command
	// was committed. The next leader may still commit it.
	ErrLeadershipLost = errors.New("the leadership was lost before the command was committed: repeat it with its command id")
	// ErrTransferAborted is returned when a transfer of leadership did not finish in time, or another member was elected.
	ErrTransferAborted = errors.New("the leadership was not transferred: the new leader has not caught up or does not answer")
	// ErrStopped is returned by a member or host that is shutting down.
	ErrStopped = errors.New("stopped: ask another node")
	// ErrGroupExists is returned when the host already has a member of the group.
	ErrGroupExists = errors.New("this node already hosts a member of the group")
	// ErrMalformed is returned for bytes that do not follow their format.
	ErrMalformed = errors.New("malformed data")
	// ErrDiffers is why a member was stopped whose state is not the one that most members have at the same index.
	ErrDiffers = errors.New("its state differs from that of the other members")
	// ErrUnknownVersion is returned for data in a format that this program does not know.
	ErrUnknownVersion = errors.New("unknown format version: use a newer program")
)

// notProposed is an error which guarantees that the command was not and will not be applied.
type notProposed string

func (e notProposed) Error() string { return string(e) }

type endedError struct{}

func (endedError) Error() string          { return "the group has ended: call its name again" }
func (endedError) Unwrap() error          { return ErrRemoved }
func (endedError) Outcome() group.Outcome { return group.NotProposed }

// Outcome is what group.OutcomeOf reports.
func (notProposed) Outcome() group.Outcome { return group.NotProposed }
