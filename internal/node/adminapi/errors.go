package adminapi

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// apiKinds gives the errors of a node the kind and the remedy with which the admin API, and so fleetctl, reports them. The
// first that matches counts; an empty remedy is that of the kind.
var apiKinds = []struct {
	err          error
	kind, remedy string
}{
	{group.ErrNoGroup, httpapi.KindNotFound, "see fleetctl group ls"},
	{catalog.ErrNoNode, httpapi.KindNotFound, "see fleetctl node ls"},
	{catalog.ErrNoArchive, httpapi.KindNotFound, "see fleetctl archive ls"},
	{indexes.ErrNoIndex, httpapi.KindNotFound, "see fleetctl index ls"},
	{group.ErrUnknownOperation, httpapi.KindNotFound, ""},
	{group.ErrUnknownType, httpapi.KindNotFound, ""},
	{catalog.ErrGroupExists, httpapi.KindExists, ""},
	{group.ErrInvalidArgument, httpapi.KindInvalid, ""},
	{group.ErrWrongType, httpapi.KindInvalid, ""},
	{group.ErrCommandTooLarge, httpapi.KindInvalid, ""},
	{group.ErrNoJSON, httpapi.KindInvalid, ""},
	{backup.ErrDamaged, httpapi.KindInvalid, "use another backup, or restore what is intact: fleetctl backup restore --partial"},
	{backup.ErrNotBackup, httpapi.KindInvalid, "send a file that fleetctl backup create has written"},
	{backup.ErrEncrypted, httpapi.KindInvalid, "nodes have no private keys: use fleetctl backup restore --identity FILE"},
	{backup.ErrNoBase, httpapi.KindInvalid, "send the backup that it is based on after it"},
	{group.ErrTooManyGroups, httpapi.KindRefused, ""},
	{rpc.ErrNodeInUse, httpapi.KindRefused, ""},
	{catalog.ErrRefused, httpapi.KindRefused, ""},
	{group.ErrTooManyKeys, httpapi.KindOverloaded, "try again when older keys have expired"},
	{group.ErrOverloaded, httpapi.KindOverloaded, ""},
	{engine.ErrTransferAborted, httpapi.KindUnavailable, "the member takes over once it has caught up: see fleetctl group show"},
	{rpc.ErrNoLeader, httpapi.KindUnavailable, "fleetctl doctor shows what is missing"},
	{rpc.ErrNobodyToAsk, httpapi.KindUnavailable, "fleetctl doctor shows what is missing"},
	{rpc.ErrNotActive, httpapi.KindUnavailable, ""},
	{rpc.ErrClosed, httpapi.KindUnavailable, ""},
	{engine.ErrNotLeader, httpapi.KindUnavailable, ""},
	{applier.ErrTransferring, httpapi.KindUnavailable, ""},
	{engine.ErrStopped, httpapi.KindUnavailable, ""},
	{group.ErrNoMember, httpapi.KindUnavailable, ""},
	{group.ErrIndexNotReady, httpapi.KindUnavailable, "see fleetctl index ls"},
}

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
	remedy := "" // what the error says itself
	var r interface{ Remedy() string }
	if errors.As(err, &r) {
		remedy = r.Remedy()
	}
	var machine *group.MachineError
	var call *group.CallError
	called := errors.As(err, &call)
	switch {
	case errors.Is(err, group.ErrResultLost):
		return httpapi.NewError(httpapi.KindInternal, "it was applied: do not send it again, and read the state", err)
	case errors.Is(err, group.ErrNoHistory): // it can come as a MachineError, but the program has no part in it
		return withCode(httpapi.NewError(httpapi.KindRefused, remedy, err))
	case errors.As(err, &machine):
		e := withCode(httpapi.NewError(httpapi.KindRejected, remedy, err))
		if errors.Is(err, group.ErrNotFound) || errors.Is(err, group.ErrExists) {
			e.Status, _ = group.HTTPStatus(err)
		}
		if group.IsTemporary(err) {
			e.Outcome = httpapi.OutcomeNotDone
		}
		return e
	case errors.Is(err, group.ErrKeyReused):
		e := httpapi.NewError(httpapi.KindInvalid, remedy, err)
		e.Status = http.StatusUnprocessableEntity // as clients of the header Idempotency-Key expect it
		return e
	case called && call.Outcome == group.Unknown, errors.Is(err, group.ErrSessionExpired):
		// The cause does not matter here. For example, a group that was removed meanwhile may have applied the command.
		e := httpapi.NewError(httpapi.KindUnknownOutcome, remedy, err)
		// The ids of an expired session cannot repeat a command.
		if called && !call.CommandID.IsZero() && !errors.Is(err, group.ErrSessionExpired) {
			e.CommandID = call.CommandID.String()
		}
		return e
	case called && call.Outcome == group.NotProposed && errors.Is(err, group.ErrTooManyGroups):
		e := httpapi.NewError(httpapi.KindRefused, remedy, err)
		e.Outcome = httpapi.OutcomeNotDone // the same call succeeds once there is room
		return e
	}
	for _, k := range apiKinds {
		if errors.Is(err, k.err) {
			return httpapi.NewError(k.kind, cmp.Or(remedy, k.remedy), err)
		}
	}
	if called && call.Outcome == group.NotProposed {
		return httpapi.NewError(httpapi.KindUnavailable, remedy, err)
	}
	return nil
}
