package fleet

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin"
	"github.com/raftfleet/raftfleet/internal/backup"
	"github.com/raftfleet/raftfleet/internal/engine"
	"github.com/raftfleet/raftfleet/internal/engine/applier"
	"github.com/raftfleet/raftfleet/internal/errorid"
	"github.com/raftfleet/raftfleet/internal/rpc"
)

// apiKinds gives the errors of a node the kind and the remedy with which the admin API, and so fleetctl, reports them. The
// first that matches counts; an empty remedy is that of the kind.
var apiKinds = []struct {
	err          error
	kind, remedy string
}{
	{ErrNoGroup, admin.KindNotFound, "see fleetctl group ls"},
	{ErrNoNode, admin.KindNotFound, "see fleetctl node ls"},
	{ErrNoArchive, admin.KindNotFound, "see fleetctl archive ls"},
	{group.ErrUnknownOperation, admin.KindNotFound, ""},
	{group.ErrUnknownType, admin.KindNotFound, ""},
	{ErrGroupExists, admin.KindExists, ""},
	{group.ErrInvalidArgument, admin.KindInvalid, ""},
	{group.ErrWrongType, admin.KindInvalid, ""},
	{group.ErrCommandTooLarge, admin.KindInvalid, ""},
	{group.ErrNoJSON, admin.KindInvalid, ""},
	{backup.ErrDamaged, admin.KindInvalid, "use another backup, or restore what is intact: fleetctl backup restore --partial"},
	{backup.ErrNotBackup, admin.KindInvalid, "send a file that fleetctl backup create has written"},
	{backup.ErrEncrypted, admin.KindInvalid, "nodes have no private keys: use fleetctl backup restore --identity FILE"},
	{backup.ErrNoBase, admin.KindInvalid, "send the backup that it is based on after it"},
	{group.ErrTooManyGroups, admin.KindRefused, ""},
	{rpc.ErrNodeInUse, admin.KindRefused, ""},
	{ErrRefused, admin.KindRefused, ""},
	{group.ErrTooManyKeys, admin.KindOverloaded, "try again when older keys have expired"},
	{ErrOverloaded, admin.KindOverloaded, ""},
	{engine.ErrTransferAborted, admin.KindUnavailable, "the member takes over once it has caught up: see fleetctl group show"},
	{rpc.ErrNoLeader, admin.KindUnavailable, "fleetctl doctor shows what is missing"},
	{rpc.ErrNobodyToAsk, admin.KindUnavailable, "fleetctl doctor shows what is missing"},
	{rpc.ErrNotActive, admin.KindUnavailable, ""},
	{rpc.ErrClosed, admin.KindUnavailable, ""},
	{engine.ErrNotLeader, admin.KindUnavailable, ""},
	{applier.ErrTransferring, admin.KindUnavailable, ""},
	{engine.ErrStopped, admin.KindUnavailable, ""},
	{group.ErrNoMember, admin.KindUnavailable, ""},
}

// apiError returns err as the admin API reports it. An error that is in no table stays as it is.
func apiError(err error) error {
	var known *admin.Error
	if err == nil || errors.As(err, &known) {
		return err
	}
	e := classify(err)
	if e == nil {
		return err
	}
	e.Causes = errorid.Names(err)
	return e
}

// classify returns nil for an error that is in no table.
func classify(err error) *admin.Error {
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
		return admin.NewError(admin.KindInternal, "it was applied: do not send it again, and read the state", err)
	case errors.As(err, &machine):
		return withCode(admin.NewError(admin.KindRejected, remedy, err))
	case errors.Is(err, group.ErrKeyReused):
		e := admin.NewError(admin.KindInvalid, remedy, err)
		e.Status = http.StatusUnprocessableEntity // as clients of the header Idempotency-Key expect it
		return e
	case called && call.Outcome == group.Unknown, errors.Is(err, ErrSessionExpired):
		// The cause does not matter here. For example, a group that was removed meanwhile may have applied the command.
		e := admin.NewError(admin.KindUnknownOutcome, remedy, err)
		// The ids of an expired session cannot repeat a command.
		if called && !call.CommandID.IsZero() && !errors.Is(err, ErrSessionExpired) {
			e.CommandID = call.CommandID.String()
		}
		return e
	}
	for _, k := range apiKinds {
		if errors.Is(err, k.err) {
			return admin.NewError(k.kind, cmp.Or(remedy, k.remedy), err)
		}
	}
	if called && call.Outcome == group.NotProposed {
		return admin.NewError(admin.KindUnavailable, remedy, err)
	}
	return nil
}
