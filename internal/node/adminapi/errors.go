package adminapi

import (
	"cmp"
	"errors"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// APIError returns err as the admin API reports it. An error that is in no table stays as it is.
func APIError(err error) error {
	var known *httpapi.Error
	if err == nil || errors.As(err, &known) {
		return err
	}
	e := Classify(err)
	if e == nil {
		return err
	}
	e.Causes = errorid.Names(err)
	return e
}

// Classify returns nil for an error that is in no table.
func Classify(err error) *httpapi.Error {
	var call errortable.Call
	failed, called := errors.AsType[*group.CallError](err)
	if called {
		call.Unknown, call.NotProposed = failed.Outcome == group.Unknown, failed.Outcome == group.NotProposed
	}
	_, call.Answered = errors.AsType[*group.MachineError](err)
	form, known := errortable.HTTPOf(err, call)
	if !known {
		return nil
	}
	var advises interface{ Remedy() string }
	if errors.As(err, &advises) {
		form.Remedy = cmp.Or(advises.Remedy(), form.Remedy)
	}
	e := httpapi.NewError(form.Kind, form.Remedy, err)
	e.Status, e.Code = form.Status, form.Code
	waitsForRoom := call.Answered || (called && errors.Is(err, group.ErrTooManyGroups))
	if waitsForRoom && group.IsTemporary(err) { // although its kind is usually final
		e.Outcome = httpapi.OutcomeNotDone
	}
	// The ID of an expired session cannot repeat a command.
	if call.Unknown && !failed.CommandID.IsZero() && !errors.Is(err, group.ErrSessionExpired) {
		e.CommandID = failed.CommandID.String()
	}
	return e
}
