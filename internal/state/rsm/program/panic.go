package program

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Panic is the error of a command or query that panicked. It matches group.ErrPanicked.
type Panic struct {
	Operation, Value string
	Stack            []byte
}

// NewPanic must be called by the deferred function that recovers.
func NewPanic(command []byte, value any) *Panic {
	return &Panic{typedef.Operation(command), fmt.Sprint(value), debug.Stack()}
}

func (p *Panic) Error() string { return fmt.Sprintf("%.1000s: %v", p.Value, group.ErrPanicked) }

func (p *Panic) Unwrap() error { return group.ErrPanicked }

// IsUnreadable reports whether a command has failed because this build cannot read it.
func IsUnreadable(err error) bool {
	_, is := errors.AsType[*typedef.Unreadable](err)
	return is
}
