package catalog

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// Errors of commands, which callers of package fleet get. In addition, an invalid command returns
// group.ErrInvalidArgument, and a command for a missing group returns group.ErrNoGroup.
var (
	// ErrGroupExists is returned for a name that is taken.
	ErrGroupExists = errortable.ErrGroupExists
	// ErrNoArchive is returned when no archive has the name.
	ErrNoArchive = errortable.ErrNoArchive
	// ErrArchived is returned when a group would be created on first use and its name has an archive.
	ErrArchived = fmt.Errorf("the group's state is archived: %w", ErrRefused)
	// ErrNoNode is returned when no node of the fleet has the name or id.
	ErrNoNode = errortable.ErrNoNode
	// ErrLimit is returned when the catalog is full.
	ErrLimit = errors.New("a limit of the fleet is reached")
	// ErrRefused is returned for an operation that could lose data or availability, or that was based on an old state.
	ErrRefused = errortable.ErrRefused
	// ErrStateMoved is returned when a node is not in the state that a command expects.
	ErrStateMoved = fmt.Errorf("the node's state has changed: %w", ErrRefused)
	// ErrPhaseMoved is returned when the removal or recovery that a command belongs to was canceled, or another one has begun.
	ErrPhaseMoved = fmt.Errorf("the removal or recovery was canceled: %w", ErrRefused)
	// ErrConfigMoved is returned when a group's configuration changed since it was read.
	ErrConfigMoved = fmt.Errorf("the group's configuration has changed: %w", ErrRefused)
	// ErrEpochMoved is returned when a target changed since it was planned.
	ErrEpochMoved = fmt.Errorf("the group's target has changed: %w", ErrRefused)
)

// Errors of reading.
var (
	// ErrBadCommand is returned when bytes are not a command that this program knows.
	ErrBadCommand = errors.New("catalog: not a command")
	// ErrCorrupt is returned when bytes are not a snapshot or answer.
	ErrCorrupt = errors.New("catalog: corrupt")
	// ErrVersion is returned when a snapshot or answer has a format that this program does not know.
	ErrVersion = errors.New("catalog: unknown format version")
)

// codes are the numbers of the sentinels in answers. Numbers are never changed or reused,
// because members and callers may run different programs.
var codes = map[uint64]error{
	1: ErrBadCommand, 2: group.ErrInvalidArgument, 3: ErrLimit, 4: ErrNoNode, 6: ErrStateMoved,
	7: ErrGroupExists, 8: group.ErrNoGroup, 9: ErrNoArchive, 10: ErrEpochMoved, 11: ErrPhaseMoved,
	12: group.ErrTooManyGroups, 13: ErrArchived, 14: ErrRefused, 15: ErrConfigMoved,
}

// Refusal is the error of a command that was not carried out. Sentinel is one of the errors above. Detail says what is
// wrong and what to do. A Refusal is the same on every member, and [DecodeAnswer] returns it as it was encoded.
type Refusal struct {
	Sentinel error
	Detail   string
}

func (r *Refusal) Error() string { return r.Detail }
func (r *Refusal) Unwrap() error { return r.Sentinel }

// codeOf returns the number of the sentinel in err, 0 if there is none.
func codeOf(err error) uint64 {
	var r *Refusal
	if !errors.As(err, &r) {
		return 0
	}
	for code, sentinel := range codes {
		if sentinel == r.Sentinel {
			return code
		}
	}
	return 0
}
