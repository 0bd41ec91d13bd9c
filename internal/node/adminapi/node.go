// Package adminapi lets the admin API serve a node. It finds the types of groups, checks the rights of callers, runs their calls,
// and gives each error the kind and the remedy that the API reports.
//
// The server listens before the node is open, and until then calls only Opening, Ready and Live. So this package keeps no part of
// the node, and asks the Backend for the router when it needs it.
package adminapi

import (
	"context"
	"io"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/dataedit"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// Node is a node as the admin API sees it.
type Node struct {
	Backend
	Caller     group.Caller // the node itself
	Name       string
	GroupTypes map[string]group.Type // by name
	Reads      api.Answers

	nodeList nodeList
}

var _ interface {
	httpapi.Node
	httpapi.StreamNode
	httpapi.Tables
} = (*Node)(nil)

// Backend is what this package needs of a node. Its errors have no kind yet, except those of AwaitFleet.
type Backend interface {
	// The admin API calls these directly. See httpapi.Node and httpapi.StreamNode.
	Writes() []httpapi.Binding
	Restore(ctx context.Context, r io.Reader, o view.RestoreOptions) (view.Restored, error)
	Events(ctx context.Context, after uint64, wait bool) ([]view.Event, error)
	Note(view.Event)
	Beat() callstream.Answer
	Opening() error
	Ready() error
	CaughtUp(ctx context.Context) error
	Live() error

	// Node has the same methods, which wait for the fleet first.
	Backup(ctx context.Context, w io.Writer, o view.BackupOptions) (view.Backup, error)
	Timers(ctx context.Context, q view.TimerQuery) (view.Timers, error)
	GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) ([]string, error)
	GroupConfig(ctx context.Context, name string) (group.Config, error)
	GroupState(ctx context.Context, name string, allow func(typeName string) error) (view.GroupState, error)
	GroupRows(ctx context.Context, name string, f view.RowFilter, allow func(typeName string) error) (view.GroupRows, error)

	// These answer the requests of clients with the same verbs, and count them as calls of the node.
	OpenSession(ctx context.Context, q *callstream.Request) (session callstream.Session, count uint64, err error)
	SessionCommand(ctx context.Context, q *callstream.Request) (result []byte, renew callstream.Renewal, err error)
	Transact(ctx context.Context, q *callstream.Request) ([]byte, error)

	httpapi.Indexer

	// AwaitFleet waits briefly until the node knows its fleet.
	AwaitFleet(ctx context.Context) error
	Router() *router.Router
	Scanner() *scan.Scanner
	Undoer() *undo.Undoer
	UniqueKeys() dataedit.Indexes
}

// Questions returns the node's answers, which fail early if the node is in no fleet.
func (n *Node) Questions() api.Answers {
	all := make(api.Answers)
	for q, answer := range n.Reads {
		all[q] = func(ctx context.Context, about api.About) (any, error) {
			switch q {
			case string(api.Status), string(api.Nodes), string(api.GossipMembers): // these need no fleet
			default:
				if err := n.AwaitFleet(ctx); err != nil {
					return nil, err
				}
			}
			v, err := answer(ctx, about)
			return v, APIError(err)
		}
	}
	return all
}

// Change calls do, which changes the fleet. When do returns, the leader of the catalog has applied the change. Change
// waits until this node has applied it too, so that the next request to this node shows the change.
func (n *Node) Change(ctx context.Context, do func(context.Context) error) error {
	if err := n.AwaitFleet(ctx); err != nil {
		return err
	}
	if err := do(ctx); err != nil {
		return APIError(err)
	}
	n.Router().CatchUpBriefly(ctx)
	return nil
}

// inFleet runs read once the node knows its fleet. name is the group that read asks, or empty if it asks none.
func inFleet[T any](ctx context.Context, n *Node, name string, read func() (T, error)) (v T, err error) {
	if err := n.AwaitFleet(ctx); err != nil {
		return v, err
	}
	if v, err = read(); name != "" {
		return v, callError(err, name)
	}
	return v, APIError(err)
}

// Backup implements httpapi.Node.
func (n *Node) Backup(ctx context.Context, w io.Writer, o view.BackupOptions) (view.Backup, error) {
	return inFleet(ctx, n, "", func() (view.Backup, error) { return n.Backend.Backup(ctx, w, o) })
}

// Timers implements httpapi.Node.
func (n *Node) Timers(ctx context.Context, q view.TimerQuery) (view.Timers, error) {
	return inFleet(ctx, n, q.Group, func() (view.Timers, error) { return n.Backend.Timers(ctx, q) })
}

// GroupNames implements httpapi.Node.
func (n *Node) GroupNames(ctx context.Context, typeName string, f group.Filter, limit int) ([]string, error) {
	return inFleet(ctx, n, "", func() ([]string, error) { return n.Backend.GroupNames(ctx, typeName, f, limit) })
}

// GroupConfig implements httpapi.Node.
func (n *Node) GroupConfig(ctx context.Context, name string) (group.Config, error) {
	return inFleet(ctx, n, "", func() (group.Config, error) { return n.Backend.GroupConfig(ctx, name) })
}

// GroupState implements httpapi.Node.
func (n *Node) GroupState(ctx context.Context, name string, allow func(typeName string) error) (view.GroupState, error) {
	return inFleet(ctx, n, name, func() (view.GroupState, error) { return n.Backend.GroupState(ctx, name, allow) })
}

// GroupRows implements httpapi.Tables.
func (n *Node) GroupRows(ctx context.Context, name string, f view.RowFilter, allow func(typeName string) error) (view.GroupRows, error) {
	return inFleet(ctx, n, name, func() (view.GroupRows, error) { return n.Backend.GroupRows(ctx, name, f, allow) })
}
