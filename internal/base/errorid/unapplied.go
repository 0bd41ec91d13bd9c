package errorid

import "errors"

// ErrUnapplied is wrapped by the error of an object's command that has left nothing behind, and that no idempotency key keeps. The identity of
// such an error says so, because a caller cannot tell an object from a state machine whose command has returned the same error.
var ErrUnapplied = errors.New("nothing was applied")

var unappliedMark = markOf("outcome:", "unapplied")

// Unapplied reports whether the error matched ErrUnapplied. Release 5 did not record that.
func (id ID) Unapplied() bool { return id.hasMark(unappliedMark) }
