package tables

import (
	"errors"
	"fmt"
)

// Package group exports and explains these. Their texts travel between nodes.
var (
	ErrDuplicate     = errors.New("another row has this key")
	ErrIndexNotReady = errors.New("the index is not ready: try again later, and see fleetctl doctor")
	ErrLimit         = errors.New("beyond a limit of tables: see docs/tables.md")
	ErrFull          = fmt.Errorf("delete rows, or raise MaxTableBytes: %w", ErrLimit)
	ErrNoSpace       = errors.New("a node with a member of the group is short of disk space: delete rows, or add space or nodes")
	ErrNoMemory      = errors.New("a node with a member of the group is short of memory: delete rows, or add memory or nodes")
	ErrTrimmed       = errors.New("the stream no longer has the items after this position: read the state again, and follow from there")
	ErrBroken        = errors.New("the stream does not continue this position, since its group has ended or was set back: read the state again, and follow from there")
	ErrMismatch      = errors.New("the stored object does not fit this build")
	ErrInvalid       = errors.New("invalid argument")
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
