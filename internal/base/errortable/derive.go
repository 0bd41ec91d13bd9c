package errortable

import (
	"errors"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
)

func init() {
	byName := make(map[string]error)
	for _, r := range rows {
		if name, public := strings.CutPrefix(r.Name, "group."); public {
			byName[name] = r.Err
		}
	}
	errorid.Declare(byName)
}

// First returns the first row that has a property and matches err, or nil.
func First(err error, has func(*Row) bool) *Row {
	if err == nil {
		return nil
	}
	for i := range rows {
		if r := &rows[i]; has(r) && errors.Is(err, r.Err) {
			return r
		}
	}
	return nil
}

// Any reports whether err matches a row that has a property.
func Any(err error, has func(*Row) bool) bool { return First(err, has) != nil }

// OutcomeOf returns what err proves about its own attempt. NotProposed counts before Final, which promises more.
func OutcomeOf(err error) Outcome {
	switch {
	case Any(err, func(r *Row) bool { return r.Outcome == NotProposed }):
		return NotProposed
	case Any(err, func(r *Row) bool { return r.Outcome == Final }):
		return Final
	}
	return Unknown
}

// EarlierOf returns what err proves about earlier attempts, if it comes from the group that they were sent to.
func EarlierOf(err error) Earlier {
	if r := First(err, func(r *Row) bool { return r.Earlier != Open }); r != nil {
		return r.Earlier
	}
	return Open
}

// RetryOf returns who repeats an attempt that has failed with err.
func RetryOf(err error) Retry {
	if Any(err, func(r *Row) bool { return r.Retry == OnlyByClient }) {
		return OnlyByClient
	}
	if r := First(err, func(r *Row) bool { return r.Retry == Anywhere || r.Retry == OnlyByNode }); r != nil {
		return r.Retry
	}
	if Any(err, func(r *Row) bool { return r.Retry == ByClient }) {
		return ByClient
	}
	return NoRetry
}

// KeyOf returns what happens if the command of an object fails with err. For nil it is Stored. If the error has arrived
// without its identity, as from release 4, an answer that quotes a refusal counts as one.
func KeyOf(err error) Key {
	switch {
	case err == nil:
		return Stored
	case errors.Is(err, ErrUnreadable), Reason(err) != nil:
		return Refusal
	case errors.Is(err, ErrUncreated), errorid.In(err).Has(ErrUncreated):
		return Absence
	}
	return Stored
}

// IsRefusal reports whether KeyOf is Refusal.
func IsRefusal(err error) bool { return KeyOf(err) == Refusal }

// Reason returns the public error that makes err a refusal, or nil.
func Reason(err error) error {
	fixedLimit := errors.Is(err, ErrTableLimit) && !errors.Is(err, ErrTablesFull)
	if fixedLimit && errors.Is(err, ErrStateTooLarge) {
		return nil // no later attempt can meet that limit
	}
	if r := First(err, func(r *Row) bool { return r.Key == Refusal && r.Name != "" }); r != nil {
		return r.Err
	}
	return nil
}

// RowOf returns the row that declares err itself, or nil.
func RowOf(err error) *Row {
	for i := range rows {
		if rows[i].Err == err {
			return &rows[i]
		}
	}
	return nil
}

// Matchable reports whether errors.Is finds the error in a group.MachineError.
func (r *Row) Matchable() bool { return r.Own == AsAnswer || r.Own == RejectsCommand }

// Lasts reports whether the error keeps a call from being temporary, whatever else its error matches.
func (r *Row) Lasts() bool { return r.Duration == UntilDeploy || r.Duration == Lasting }

// IsTemporary reports whether the error can pass without a deploy, whatever the outcome of its attempt is.
func (r *Row) IsTemporary() bool { return r.Duration == Temporary || r.Duration == UntilRoom }

// NeedsAction reports whether the error is a refusal that ends only when somebody acts, so that waiting would only hide
// it. One that a running deploy can end is not among them.
func (r *Row) NeedsAction() bool {
	return r.Key == Refusal && (r.Duration == UntilRoom || r.Duration == Lasting || r.Cause == bug)
}

// CauseOf returns the cause under which a call that has failed with err is counted. It is never Mistake.
func CauseOf(err error) string {
	if r := First(err, func(r *Row) bool { return r.Cause != Other && r.Cause != Mistake }); r != nil {
		return r.Cause
	}
	return Other
}

// A Call is what the wrappers of an error say about its call.
type Call struct {
	Answered bool // the error is a group.MachineError
	// Unknown and NotProposed say that it is a group.CallError with that outcome.
	Unknown, NotProposed bool
}

// HTTPOf returns the form of an error in the HTTP API. known is false if neither the table nor the call decides it.
func HTTPOf(err error, call Call) (form HTTP, known bool) {
	applies := func(r *Row) bool { return r.HTTP.Kind != "" }
	switch {
	case errors.Is(err, ErrResultLost):
		return RowOf(ErrResultLost).HTTP, true
	case call.Unknown: // whatever the last attempt was told, an earlier one may have been applied
		return unknownOutcome, true
	case errors.Is(err, ErrNoHistory): // it can come as an answer, but the program has no part in it
		return RowOf(ErrNoHistory).HTTP, true
	case call.Answered:
		form, known = rejected, true
		applies = func(r *Row) bool { return r.HTTP.Kind == rejected.Kind }
	case call.NotProposed:
		form, known = unavailable, true
	}
	if r := First(err, applies); r != nil {
		form, known = r.HTTP, true
	}
	return form.code(CodeOf(err)), known
}

// CodeOf returns the code of err in the HTTP API, or "".
func CodeOf(err error) string {
	if r := First(err, func(r *Row) bool { return r.HTTP.Code != "" }); r != nil {
		return r.HTTP.Code
	}
	return ""
}
