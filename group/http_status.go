package group

import "errors"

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
	case answered && matchesAny(err, ErrPanicked, ErrStateMismatch, ErrCannotEncode):
		return 500, true
	case answered && IsTemporary(err):
		return 503, true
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
