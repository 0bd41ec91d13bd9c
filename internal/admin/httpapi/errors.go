package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// The kinds of errors. They are part of the API. The exit code of fleetctl follows from the kind.
const (
	KindNotFound       = "not_found"       // no such node, group, type, operation or path
	KindExists         = "exists"          // the name is taken
	KindInvalid        = "invalid"         // the request is malformed or breaks a limit
	KindRefused        = "refused"         // it could lose data or the quorum
	KindRejected       = "rejected"        // the program of the group returned an error
	KindUnavailable    = "unavailable"     // no leader, no catalog, stopping, or no answer in time; nothing was done
	KindUnknownOutcome = "unknown_outcome" // it may or may not have been done
	KindOverloaded     = "overloaded"      // a bounded queue is full; nothing was done
	KindUnhealthy      = "unhealthy"       // a check failed
	KindForbidden      = "forbidden"       // the caller may not do this
	KindInternal       = "internal"        // anything else

	// KindUnreachable only comes from the client: no node answered at the address, and nothing was sent.
	KindUnreachable = "unreachable"
)

// The outcomes of a request that failed.
const (
	OutcomeNotDone = "not_done" // nothing was changed; it is safe to try again
	OutcomeUnknown = "unknown"  // it may have been done; check before trying again
	OutcomeFinal   = "final"    // trying again would give the same answer
)

// Error is the error of a request. It is the body of the answer, and the error that the methods of Client return.
type Error struct {
	Message string `json:"error"`
	Kind    string `json:"kind"`
	Remedy  string `json:"remedy,omitempty"`
	Outcome string `json:"outcome"`
	// Code names an error of tables, streams or history, such as duplicate. It is empty for others.
	Code string `json:"code,omitempty"`
	// Causes are what the error of an operation matches: the texts of registered errors, and names such as group.ErrDuplicate.
	Causes []string `json:"causes,omitempty"`
	// CommandID identifies a command whose outcome is unknown. If the command is repeated with this id, it is applied
	// only once. It may be empty.
	CommandID string `json:"command_id,omitempty"`
	// Step is the position of the step, from 0, that has made a transaction fail. It is nil for other errors.
	Step *int `json:"step,omitempty"`
	// Status is the HTTP status of the answer. It is zero without an answer.
	Status int `json:"-"`

	cause error
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause, such as the end of a context.
func (e *Error) Unwrap() error { return e.cause }

// ErrExposed is returned if a server would be reachable from other machines without a token or client certificates.
var ErrExposed = errors.New("admin: refuse to listen beyond loopback without a token or client certificates: set Token, or TLS with RequireAndVerifyClientCert, or listen on 127.0.0.1")

// KindOf returns the kind of an *Error, KindInternal for other errors, and "" for nil.
func KindOf(err error) string {
	var e *Error
	switch {
	case err == nil:
		return ""
	case errors.As(err, &e):
		return e.Kind
	}
	return KindInternal
}

// RemedyOf returns what to do about an *Error; it may be empty.
func RemedyOf(err error) string {
	var e *Error
	if errors.As(err, &e) {
		return e.Remedy
	}
	return ""
}

type kindInfo struct {
	status  int
	outcome string
	remedy  string
}

var kinds = map[string]kindInfo{
	KindNotFound:       {http.StatusNotFound, OutcomeFinal, "list what there is and check the name"},
	KindExists:         {http.StatusConflict, OutcomeFinal, "use the one that exists, or remove it first"},
	KindInvalid:        {http.StatusBadRequest, OutcomeFinal, ""},
	KindRefused:        {http.StatusConflict, OutcomeFinal, ""},
	KindRejected:       {http.StatusUnprocessableEntity, OutcomeFinal, ""},
	KindUnavailable:    {http.StatusServiceUnavailable, OutcomeNotDone, "try again; the status tells what is missing"},
	KindUnknownOutcome: {http.StatusGatewayTimeout, OutcomeUnknown, "look whether it was done before doing it again"},
	KindOverloaded:     {http.StatusTooManyRequests, OutcomeNotDone, "try again a little later"},
	KindUnhealthy:      {http.StatusServiceUnavailable, OutcomeFinal, "see the status for what is wrong"},
	KindForbidden:      {http.StatusForbidden, OutcomeFinal, ""},
	KindInternal:       {http.StatusInternalServerError, OutcomeUnknown, "see the log of the node that answered"},
	KindUnreachable:    {0, OutcomeNotDone, "check the address and that the node runs"},
}

// NewError returns an error of a kind, with the text of its cause. If remedy is empty, the error gets the usual remedy
// of the kind.
func NewError(kind, remedy string, cause error) *Error {
	e := newError(kind, cmp.Or(remedy, kinds[kind].remedy), cause.Error())
	e.cause = cause
	return e
}

func newError(kind, remedy, message string) *Error {
	return &Error{Message: message, Kind: kind, Remedy: remedy, Outcome: kinds[kind].outcome, Status: kinds[kind].status}
}

func (e *Error) withStatus(status int) *Error {
	e.Status = status
	return e
}

// maxMessage is the maximum length of the text of an error, which may repeat what the caller sent.
const maxMessage = 2000

// asError returns the *Error in err. Other errors become KindInternal. If the time limit is over, they become
// KindUnknownOutcome for a change, because it may have been made, and KindUnavailable otherwise.
func asError(err error, changes bool) *Error {
	var e *Error
	switch {
	case errors.As(err, &e):
		whole := *e
		whole.Message = err.Error()
		e = &whole
	case !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled):
		e = NewError(KindInternal, "", err)
	case changes:
		e = NewError(KindUnknownOutcome, "", err)
	default:
		e = NewError(KindUnavailable, "", err)
	}
	if e.Kind != KindRejected { // a group's own error is its result
		e.Message = quote.Short(e.Message, maxMessage)
	}
	if !changes && e.Outcome == OutcomeUnknown {
		e.Outcome = OutcomeNotDone // the request cannot have changed anything
	}
	return e
}
