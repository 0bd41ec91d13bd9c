package program

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"time"
)

// Identity says whose state it is. It is not replicated.
type Identity struct {
	Group      ident.GroupID
	Name       string
	Created    int64 // when the group was added, in ns since 1970
	Type       group.Type
	Guard      Guard        // may be nil
	Clock      func() int64 // times the reads of rows on disk, see tables.Usage. It may be nil
	KnownRules uint8        // the newest rules that this program follows
	Loaded     bool         // the group began with the state of another one, or with one that its creator gave it
	// InFleet says that a catalog and a courier look after the group if it lingers. It is the same on all members.
	InFleet bool
	// Now returns the fleet's time for queries. It may be nil.
	Now *func() time.Time
	// IndexLimits is zero except in tests.
	IndexLimits IndexLimits
}

// IndexLimits replace the limits of package indexing, so that a few rows reach them. A field that is 0 replaces nothing.
type IndexLimits struct {
	StepEntries int
	QueueBytes  int64
}

// A Guard is told before each command runs, so that it can name one that never returns.
type Guard interface {
	// Before gets the index of the command's entry, 0 in an evaluation. The operation is empty for raw machines, and is valid until the
	// entry is applied. If Before returns an error for a command of the log, the command does not run and fails with that error.
	Before(index uint64, operation []byte) error
	// After is called when a command of the log is over and the state can go on. An error ends Apply before the command's Output.
	After() error
}

// Announce tells the Guard that a command begins. See Guard.Before for the index and the error.
func (id *Identity) Announce(b *Build, index uint64, command []byte) error {
	if id.Guard == nil {
		return nil
	}
	return id.Guard.Before(index, b.Operation(command))
}

// upkeepOperation is what a Guard sees, since upkeep runs the functions of indexes.
var upkeepOperation = binfmt.AppendStrings(nil, "upkeep of tables")

// AnnounceUpkeep tells the Guard that code of the application runs outside of any command.
func (id *Identity) AnnounceUpkeep(b *Build) { _ = id.Announce(b, 0, upkeepOperation) }

// Conclude tells the Guard that a command of the log is over.
func (id *Identity) Conclude() error {
	if id.Guard == nil {
		return nil
	}
	return id.Guard.After()
}
