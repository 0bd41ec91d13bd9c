package protocol

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

var (
	// ErrRemoved is returned by a group that is being removed, or does not serve yet.
	ErrRemoved = errortable.ErrRemoved
	// ErrEnded is returned by a group that has ended itself. The command was not applied in it, and never will be. It
	// matches ErrRemoved.
	ErrEnded = errortable.ErrEnded
	// ErrDormant is returned by a group that has ended and lingers. It has not applied the command, and will not before it is woken. It matches
	// group.ErrNoGroup.
	ErrDormant = errortable.ErrDormant
	// ErrAgain refuses a command for which the entry has no valid result. A leader must evaluate it again.
	ErrAgain error = NotProposed("the command has no result for the present state")

	// ErrDiffers is why a member was stopped whose state is not the one that most members have at the same index.
	ErrDiffers = errors.New("its state differs from that of the other members")
	// ErrNeedsBuild is why a member stops at a command or a behavior that its build cannot run.
	ErrNeedsBuild = errors.New("start this node with a build that can run it")
)

// NotProposed is an error which guarantees that the command was not and will not be applied.
type NotProposed string

func (e NotProposed) Error() string { return string(e) }

// Outcome is what group.OutcomeOf reports.
func (NotProposed) Outcome() group.Outcome { return group.NotProposed }

// ErrStaysDormant is what a stage returns for a request that must not wake its dormant group.
var ErrStaysDormant = fmt.Errorf("the group has ended: %w", group.ErrNoGroup)
