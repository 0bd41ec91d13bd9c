package typedef

import "github.com/raftfleet/raftfleet/internal/base/errortable"

// Uncreated is the error of an operation that did not run, because no command has created its object. An idempotency
// key does not store it. Err is group.ErrNotFound, which an operation that has run may return too.
type Uncreated struct{ Err error }

func (e *Uncreated) Error() string   { return e.Err.Error() }
func (e *Uncreated) Unwrap() []error { return []error{e.Err, errortable.ErrUncreated} }

// IsUncreated reports whether an error is an Uncreated, or was decoded from one.
func IsUncreated(err error) bool { return errortable.KeyOf(err) == errortable.Absence }
