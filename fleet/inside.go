package fleet

import (
	"context"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/contents"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// GroupState returns the state of a group as JSON, for people, with every command that was acknowledged before the call. It shows what
// is stored: also fields that this build lacks or that have the tag `json:"-"`, and also if this node lacks the type. A
// [group.Snapshotter] or a raw machine is shown by its method MarshalJSON, if it has one.
//
// The leader loads the group, and writes a snapshot if the state has changed since the last one. An object with tables needs no snapshot, and
// [Node.GroupRows] shows its rows. The call creates and begins no group.
// The error is [ErrNoGroup] if there is none, and [ErrRefused] if the state has more than 8 MiB, or more than 32 MiB as JSON.
func (n *Node) GroupState(ctx context.Context, name string) (view.GroupState, error) {
	return n.contents.State(ctx, name, func(string) error { return nil })
}

// GroupConfig returns the configuration that a group was added with, or that the last change gave it. Fields that
// are 0 mean their defaults, see [group.Config.WithDefaults]. It asks the catalog, so it does not load or begin the group. The error is
// [ErrNoGroup] if there is none.
func (n *Node) GroupConfig(ctx context.Context, name string) (c group.Config, err error) {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	if name == catalog.GroupName {
		err = contents.ErrOwnState
	} else {
		c, err = n.control.Configs.GroupConfig(ctx, name)
	}
	return c, failed(err, "configuration of group %q", name)
}

// ChangeGroupConfig lets change edit the configuration of a group, as [Node.GroupConfig] returns it, and stores the result like
// [Node.UpdateGroup]. If another change comes between, change is called again with the new configuration, so neither is lost. That can also
// happen after the result was stored and the answer was lost: change should set values, not add to them. If it returns an error, nothing
// is stored, and ChangeGroupConfig returns that error.
//
// After another error, GroupConfig may show a change that the members do not use: repeat the call.
func (n *Node) ChangeGroupConfig(ctx context.Context, name string, change func(*group.Config) error) error {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	err := contents.ErrOwnState
	if name != catalog.GroupName {
		err = n.control.Configs.ChangeConfig(ctx, name, change)
	}
	return failed(err, "update group %q", name)
}

// GroupRows lists the tables and streams of a group, or returns a page of one as JSON, for people. Each page has every command that was
// acknowledged before its call. Like [Node.GroupState] it shows what is stored: also tables, fields and versions that this build lacks.
//
// The leader loads the group, and reads only the page. The call creates and begins no group. The error is [ErrNoGroup] if there is none, and
// [group.ErrInvalidArgument] if it has no such table, or if the filter does not fit the table.
func (n *Node) GroupRows(ctx context.Context, name string, f view.RowFilter) (view.GroupRows, error) {
	return n.contents.Rows(ctx, name, f, func(string) error { return nil })
}

// Timers returns a page of the pending timers of a group, by operation and then by key. A timer that is pending all the time is on exactly one page, also if
// it recurs or is replaced meanwhile. The leader answers, with every command that was acknowledged before the call. The call creates and begins no group.
// With q.Failed, the page has the failed timers instead.
//
// The error is [ErrNoGroup] if there is none, and [group.ErrInvalidArgument] for a query that is not valid.
func (n *Node) Timers(ctx context.Context, q view.TimerQuery) (view.Timers, error) {
	return n.contents.Timers(ctx, q)
}
