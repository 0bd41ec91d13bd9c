package group

import (
	"errors"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// HTTPStatus returns the status with which the fleet's own HTTP API answers a call that has returned err. For nil it is
// 200. known is false, and the status is 500, if err neither is nor wraps an error of a call. That is usually your own
// error, such as one that the function of [Atomically] has returned.
//
//	400  ErrInvalidArgument, ErrWrongType, ErrCommandTooLarge, ErrNoJSON
//	404  ErrNotFound, ErrNoGroup, ErrUnknownOperation, ErrUnknownType
//	409  ErrExists, ErrTooManyGroups, ErrNoHistory
//	422  an error that the operation has returned, such as your own or ErrDuplicate; ErrKeyReused
//	429  ErrOverloaded, ErrTooManyKeys
//	500  ErrPanicked, ErrResultLost, a client's rejected token, and other failures that a retry does not fix
//	503  nothing was applied, and a retry may succeed; also if the caller has canceled the call
//	504  the command may have been applied: retry it with the same idempotency key
//
// It differs from the API where a status alone would mislead. The API answers 422 for an operation's error, and says in
// the body whether to retry. HTTPStatus returns 503 if such an error is temporary, and 500 for [ErrPanicked],
// [ErrStateMismatch] and [ErrCannotEncode], which are bugs of the program.
func HTTPStatus(err error) (status int, known bool) {
	if err == nil {
		return 200, true
	}
	var call errortable.Call
	failed, called := errors.AsType[*CallError](err)
	if called {
		call.Unknown, call.NotProposed = failed.Outcome == Unknown, failed.Outcome == NotProposed
	}
	_, call.Answered = errors.AsType[*MachineError](err)
	form, known := errortable.HTTPOf(err, call)
	fromCall := called || call.Answered
	switch {
	case !known, !fromCall && !errortable.Any(err, isOfThisPackage):
		return 500, fromCall
	case !call.Answered || form.Status != 422:
		return form.Status, true
	case errortable.Any(err, needsDeploy):
		return 500, true
	case IsTemporary(err):
		return 503, true
	}
	return form.Status, true
}

func isOfThisPackage(r *errortable.Row) bool { return strings.HasPrefix(r.Name, "group.") }
func needsDeploy(r *errortable.Row) bool     { return r.Duration == errortable.UntilDeploy }
