package group

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Hooks are called when something happens to a replica on this node. They are not replicated: other nodes may have other
// hooks, or none. Every field may be nil.
//
// WhileLeading runs in a goroutine of its own, and OnQuery concurrently with other queries. The other hooks run one at a time
// for each group, in the order of its log. The group's commands wait meanwhile, so these hooks must be quick and must not
// call the group. They must not change or keep the slices that they get.
//
// A panic is logged and otherwise ignored. A hook that runs for more than 5 s is logged too, and a node that closes no longer
// waits for it.
type Hooks struct {
	// OnElected is called when the replica here has become the leader and accepts commands.
	OnElected func(group string, term uint64)
	// OnDeposed is called when the replica here is no longer the leader, or the group is closed because it is being removed. It is
	// not called when the replica stops: when the node is closed, or the replica fails.
	OnDeposed func(group string, term uint64)
	// OnMemberAdded and OnMemberRemoved are called on the leader after the group's members have changed. The node is a
	// fleet.NodeID.
	OnMemberAdded   func(group string, node ident.NodeID)
	OnMemberRemoved func(group string, node ident.NodeID)
	// OnRestored is called when the replica has loaded its snapshot after a restart, before it applies the rest of the log.
	// index is the last log entry that the snapshot contains.
	OnRestored func(group string, index uint64)
	// OnCommand is called on the leader for every command that it has applied, with what the caller gets. It is called
	// once for a command that is sent repeatedly, and for the commands of a transaction when that commits. For an object, only the
	// leader that has run a command calls it, so a change of the leader can leave out a call. An operator's edit or import
	// counts as a command of an operation named "(edit)", whose bytes have no stable format.
	OnCommand func(group string, meta Meta, command, result []byte, err error)
	// OnQuery is called on the node that has answered a query. That includes the queries of each run of a function of [Atomically].
	OnQuery func(group string, query, result []byte, err error)
	// WhileLeading runs while the replica here is the leader. Its context ends with the leadership or the group; it must
	// return soon after that. Another node may already lead before the context ends. So use the term to refuse outdated
	// work, or do only what can safely be done twice. On one node, it never runs twice at a time for a group. It can call
	// all groups through c, also its own.
	WhileLeading func(ctx context.Context, c Caller, group string, term uint64)
}

// WithHooks returns the type t with hooks, in place of any hooks that it has. Register the result instead of t. It panics if
// t is nil.
func WithHooks(t Type, h Hooks) Type {
	if t == nil {
		panic("group.WithHooks: the type is nil")
	}
	return hookedType{Type: t, hooks: &h}
}

type hookedType struct {
	Type
	hooks *Hooks
}

// GroupHooks is for the engine.
func (t hookedType) GroupHooks() *Hooks { return t.hooks }

func (t hookedType) definition() *definition { return definitionOf(t.Type) }
