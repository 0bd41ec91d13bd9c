package engine

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
)

// Errors for the engine's callers inside this module. The errors that programs look for are in package group. Packages applier and rsm have more.
var (
	// ErrNotLeader is returned when the member that was asked does not lead its group.
	ErrNotLeader = errortable.ErrNotLeader
	// ErrNeedsMember says that a record has given a grant, but cannot answer the query. Ask Calls.Grant for another one.
	ErrNeedsMember = errors.New("the query needs a loaded member")
	// ErrLeaseOver takes the place of the answer to a query for which Calls.Holds is false. The query can be repeated.
	ErrLeaseOver = fmt.Errorf("the leader has changed while the query ran: %w", applier.ErrTransferring)
	// ErrCommandNotDeployed and ErrTypeNotDeployed refuse what only some nodes know.
	ErrCommandNotDeployed = errortable.ErrCommandNotDeployed
	ErrTypeNotDeployed    = errortable.ErrTypeNotDeployed

	// ErrTransferAborted is returned when a transfer of leadership did not finish in time, or another member was elected.
	ErrTransferAborted = handover.ErrAborted
	// ErrStopped is returned by a member or host that is shutting down.
	ErrStopped = applier.ErrStopped
	// ErrGroupExists is returned when the host already has a member of the group.
	ErrGroupExists = errors.New("this node already hosts a member of the group")
)
