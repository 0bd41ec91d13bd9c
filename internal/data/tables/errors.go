package tables

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// Package group exports and explains these.
var (
	ErrDuplicate     = errortable.ErrDuplicate
	ErrIndexNotReady = errortable.ErrIndexNotReady
	ErrLimit         = errortable.ErrTableLimit
	ErrFull          = errortable.ErrTablesFull
	ErrNoSpace       = errortable.ErrNoSpace
	ErrNoMemory      = errortable.ErrNoMemory
	ErrTrimmed       = errortable.ErrTrimmed
	ErrBroken        = errortable.ErrStreamBroken
	ErrMismatch      = errortable.ErrStateMismatch
	ErrInvalid       = errortable.ErrInvalidArgument
)

// An Elsewhere is the error of an operation that a leader with another build may serve.
type Elsewhere struct {
	error
	Table, Mark string
	Lacks       bool // that build does not have the mark
}

func (e *Elsewhere) Unwrap() error { return e.error }

// An Unreadable is the ErrMismatch of stored rows that this build cannot read, or cannot replace without losing fields.
type Unreadable struct{ error }

func (e *Unreadable) Unwrap() error { return e.error }

// mismatch returns an ErrMismatch that a build with a mark would not have.
func mismatch(table, mark, detail string) *Elsewhere {
	return &Elsewhere{error: fmt.Errorf("table %q: %s: %w", table, detail, ErrMismatch), Table: table, Mark: mark}
}

// LacksTable returns the error for an edit of a table that this build does not have.
func LacksTable(table string) error {
	return mismatch(table, "", "this build has no such table: finish the deploy")
}

// LacksField is LacksTable for a field of the rows.
func LacksField(table, field string) error {
	return mismatch(table, fieldMark(field), fmt.Sprintf("the rows of this build have no field %q: finish the deploy", field))
}

// Lacks returns the error of an operation that needs a build with a mark of a table.
func Lacks(table, mark, detail string) error { return mismatch(table, mark, detail) }
