package httpapi

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
)

// Node is the node that the API serves. Package adminapi implements it.
//
// A node argument is a name or an id. Every method may be called concurrently and returns soon after its context ends.
// An error that is or wraps an *Error is reported as it is. See asError for other errors.
type Node interface {
	// Questions returns the functions that answer the questions about the fleet.
	Questions() api.Answers
	// Writes returns the functions that carry out the writes of writes.go.
	Writes() []Binding
	// Change runs act, which carries out a write or a restore. Before that, it waits until the node knows its fleet.
	// Afterwards it waits until the node itself sees the change.
	Change(ctx context.Context, act func(context.Context) error) error

	// Timers returns a page of the timers of a group.
	Timers(ctx context.Context, q view.TimerQuery) (view.Timers, error)
	// Backup writes a backup of groups. If it fails after it has begun, the backup says why.
	Backup(ctx context.Context, w io.Writer, o view.BackupOptions) (view.Backup, error)
	// Restore adds the groups of a backup, which is followed by those that it is based on.
	Restore(ctx context.Context, r io.Reader, o view.RestoreOptions) (view.Restored, error)

	Inside

	// Types returns the types that the node knows, sorted by name.
	Types() []group.Type
	// CallJSON runs a command. An empty commandID means a new one.
	CallJSON(ctx context.Context, o Operation, commandID string) ([]byte, error)
	// TransactJSON runs commands and queries as one transaction, and returns their results. Each step has a type. key may be empty.
	TransactJSON(ctx context.Context, steps []Operation, key string) ([][]byte, error)
	// QueryJSON runs a query. By default it is linearizable. With local, it reads the
	// state of this node, however old; with stale > 0, a state that is at most this old.
	QueryJSON(ctx context.Context, o Operation, local bool, stale time.Duration) ([]byte, error)

	// WatchJSON runs a query, and yields its result and each new one. An error of KindRejected comes from the query, and
	// results may follow. Any other error is the last one.
	WatchJSON(ctx context.Context, o Operation) iter.Seq2[[]byte, error]

	// Events returns the events after the given one that the node still has. If there
	// is none and wait is set, it waits for the next one, or for the end of the context.
	Events(ctx context.Context, after uint64, wait bool) ([]view.Event, error)

	// Note adds an event.
	Note(view.Event)

	// Opening returns nil when the node has started. Before that, it returns the reason
	// why the node answers only health checks.
	Opening() error
	// Ready returns why the node should get no new work, or nil if it can.
	Ready() error
	// CaughtUp returns why no other node should be stopped yet, or nil.
	CaughtUp(ctx context.Context) error
	// Live returns why the process should be restarted, or nil if it need not be.
	Live() error
}
