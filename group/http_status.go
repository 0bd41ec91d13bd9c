package group

import "errors"

// HTTPStatus returns the status with which the fleet's own HTTP API answers a call that has returned err. For nil it is
// 200. known is false, and the status is 500, if err neither is nor wraps an error of a call. That is usually your own
// error, such as one that the function of [Atomically] has returned.
//
//	400  ErrInvalidArgument, ErrWrongType, ErrCommandTooLarge, ErrNoJSON
//	404  ErrNotFound, ErrNoGroup, ErrUnknownOperation, ErrUnknownType
//	409  ErrExists, ErrTooManyGroups, ErrNoHistory
//	422  any other error of the operation itself (a MachineError), ErrKeyReused
//	429  ErrOverloaded, ErrTooManyKeys
//	500  ErrResultLost, and other failures that a retry does not fix
//	503  nothing was applied, and a retry may succeed
//	504  the command may have been applied: retry it with the same idempotency key
//
// Status 422 includes [ErrPanicked] and the limits of an object. [IsTemporary] tells which of these a retry can fix.
func HTTPStatus(err error) (status int, known bool) {
	call, called := errors.AsType[*CallError](err)
	_, answered := errors.AsType[*MachineError](err)
	switch {
	case err == nil:
		return 200, true
	case errors.Is(err, ErrResultLost):
		return 500, true
	case matchesAny(err, ErrNoHistory, ErrExists):
		return 409, true
	case errors.Is(err, ErrNotFound):
		return 404, true
	case answered, errors.Is(err, ErrKeyReused):
		return 422, true
	case called && call.Outcome == Unknown, errors.Is(err, ErrSessionExpired):
		return 504, true
	case matchesAny(err, ErrNoGroup, ErrUnknownOperation, ErrUnknownType):
		return 404, true
	case matchesAny(err, ErrInvalidArgument, ErrWrongType, ErrCommandTooLarge, ErrNoJSON):
		return 400, true
	case errors.Is(err, ErrTooManyGroups):
		return 409, true
	case matchesAny(err, ErrTooManyKeys, ErrOverloaded):
		return 429, true
	case matchesAny(err, ErrNoMember, ErrIndexNotReady), called && call.Outcome == NotProposed:
		return 503, true
	}
	return 500, called
}
