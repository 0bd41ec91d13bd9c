package rsm

import (
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Guard is told before each command runs, so that it can name one that never returns.
type Guard interface {
	// Before gets the index of the command's entry, 0 in an evaluation. The operation is empty for raw machines, and is valid until the
	// entry is applied. If Before returns an error for a command of the log, the command does not run and fails with that error.
	Before(index uint64, operation []byte) error
	// After is called when a command of the log is over and the state can go on. An error ends Apply before the command's Output.
	After() error
}

// Operation returns the name of the operation in a command or query. It is empty for raw machines.
func (b *Build) Operation(command []byte) []byte {
	command, _ = typedef.CutAsOf(command)
	if b.definition == nil || len(command) == 0 || int(command[0]) >= len(command) {
		return nil
	}
	return command[1 : 1+int(command[0])]
}

func (s *State) before(index uint64, command []byte) error {
	if s.Guard == nil {
		return nil
	}
	return s.Guard.Before(index, s.Build.Operation(command))
}

func (s *State) after() error {
	if s.Guard == nil {
		return nil
	}
	return s.Guard.After()
}
