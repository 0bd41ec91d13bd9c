package fleet

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Errors of calls. Those of package group are repeated here because programs get them from a node. errors.Is matches
// both names.
var (
	// ErrNoGroup is returned when the fleet has no group of that name.
	ErrNoGroup = group.ErrNoGroup
	// ErrGroupExists is returned by AddConsensusGroup for a name that is taken.
	ErrGroupExists = catalog.ErrGroupExists
	// ErrNoArchive is returned if there is no archive with the given name.
	ErrNoArchive = catalog.ErrNoArchive
	// ErrNoNode is returned when no node of the fleet has the name or id.
	ErrNoNode = catalog.ErrNoNode
	// ErrNoFleet is returned when none of the join addresses led to a fleet in time.
	ErrNoFleet = bootstrap.ErrNoFleet
	// ErrIdentity is the error of a node that stops, or does not start, because another process has its identity, or
	// because its data folder was set back to an older state; see Config.Restored.
	ErrIdentity = wire.ErrIdentity
	// ErrRefused is returned for an operation that could lose data or availability.
	ErrRefused = catalog.ErrRefused
	// ErrOverloaded is returned when a bounded queue is full. Nothing was proposed.
	ErrOverloaded = group.ErrOverloaded
	// ErrSessionExpired is returned if the group no longer knows whether it has applied a command.
	ErrSessionExpired = group.ErrSessionExpired
	// ErrStillNeeded is returned by Shutdown if a node with Config.LeaveOnShutdown could not leave in time. Its data
	// directory may have the only copy of acknowledged writes.
	ErrStillNeeded = errortable.ErrStillNeeded
	// ErrEraseIncomplete is returned by Erase if some nodes have not erased yet. They do so as soon as they can.
	ErrEraseIncomplete = errortable.ErrEraseIncomplete
)

// Outcome says what happened to a command whose call failed; see group.OutcomeOf.
type Outcome = group.Outcome

// The three outcomes.
const (
	NotProposed = group.NotProposed
	Unknown     = group.Unknown
	Final       = group.Final
)

// OutcomeOf returns the outcome of a call that ended with err.
func OutcomeOf(err error) Outcome { return group.OutcomeOf(err) }

// failed adds to an error what the node was doing. It returns nil if err is nil.
func failed(err error, doing string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("fleet: %s: %w", fmt.Sprintf(doing, args...), err)
}
