package typedef

import (
	"errors"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
)

// Uncreated is the error of an operation that did not run, because no command has created its object. An idempotency
// key does not store it. Err is group.ErrNotFound, which an operation that has run may return too.
type Uncreated struct{ Err error }

// errUncreated gives an Uncreated a mark in its identity, so its text must not change.
var errUncreated = errors.New("no command has created the object")

func (e *Uncreated) Error() string   { return e.Err.Error() }
func (e *Uncreated) Unwrap() []error { return []error{e.Err, errUncreated} }

// IsUncreated reports whether an error is an Uncreated, or was decoded from one.
func IsUncreated(err error) bool {
	return err != nil && (errors.Is(err, errUncreated) || errorid.In(err).Has(errUncreated))
}
