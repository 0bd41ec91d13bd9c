package fleet

import (
	"context"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
)

// The methods in this file are the questions of package api. Every node answers them: from its copy of the catalog or,
// if it has none, through a node that has one.

// Status returns the state of the whole fleet, with its problems and their remedies. If this node has not joined a
// fleet yet, Status.Joining says why. If it has no copy of the catalog and reaches none, the status has only problems,
// and neither nodes nor counts.
func (n *Node) Status(ctx context.Context) (view.Status, error) {
	return api.Ask(ctx, n.questions, api.Status, api.About{})
}

// Nodes returns the nodes of the fleet.
func (n *Node) Nodes(ctx context.Context) ([]view.Node, error) {
	return api.Ask(ctx, n.questions, api.Nodes, api.About{})
}

// NodeDetail returns a node, by name or id, with its problems and those of its members that are not ready. [Node.Groups]
// lists all groups.
func (n *Node) NodeDetail(ctx context.Context, node string) (view.NodeDetail, error) {
	return api.Ask(ctx, n.questions, api.NodeDetail, api.About{Node: node})
}

// A GroupFilter selects groups. The zero value selects all.
type GroupFilter struct {
	Prefix string // of the names
	Type   string // the name of the type
	Node   string // the name or id of a node that has a member of the group
	Used   bool   // leave out groups that nobody has used yet
}

// ListGroups returns at most limit groups, sorted by name, whose names come after the given one. [Node.Groups] returns all.
// The list may lag behind the latest changes. After a restart or a recovery of the catalog, the call waits until
// the node's copy of the catalog has caught up. If the catalog has no leader then, the error is temporary.
func (n *Node) ListGroups(ctx context.Context, f GroupFilter, after string, limit int) ([]view.Group, error) {
	return api.Ask(ctx, n.questions, api.ListGroups, api.About{Prefix: f.Prefix, Type: f.Type, Node: f.Node, Used: f.Used, After: after, Limit: limit})
}

// GroupStatus returns the state of a group, as its leader sees it. Without a leader, it returns what one of the members knows.
func (n *Node) GroupStatus(ctx context.Context, name string) (view.GroupStatus, error) {
	return api.Ask(ctx, n.questions, api.GroupStatus, api.About{Group: name})
}

// Archives returns the kept states of removed groups, sorted by name. It waits and fails like [Node.ListGroups].
func (n *Node) Archives(ctx context.Context) ([]view.Archive, error) {
	return api.Ask(ctx, n.questions, api.Archives, api.About{})
}

// GossipMembers returns the nodes that the gossip of this node knows, sorted by id. Some may not be in the catalog. If the lists
// of two nodes differ, the network between nodes has failed.
func (n *Node) GossipMembers(ctx context.Context) ([]view.GossipMember, error) {
	return api.Ask(ctx, n.questions, api.GossipMembers, api.About{})
}

// Check says whether a node, by name or id, can be stopped now: it returns the groups, also the catalog, that would lose their
// quorum. A node does not count if gossip does not hear it, or if it does not answer. A member does not count if it lacks many
// entries, since its group could not commit until it has them. A group whose members change needs a majority of the old and of
// the new ones. The remaining members must reach each other: their link must not be broken, and they must trust each other's certificates.
func (n *Node) Check(ctx context.Context, node string) (view.NodeCheck, error) {
	return api.Ask(ctx, n.questions, api.Check, api.About{Node: node})
}

// DrainProgress returns the progress of a drain, and which members cannot leave the node. For a dead node, it returns how many
// members still have to be replaced.
func (n *Node) DrainProgress(ctx context.Context, node string) (view.DrainProgress, error) {
	return api.Ask(ctx, n.questions, api.DrainProgress, api.About{Node: node})
}

// Balance returns how many groups still have to move and, if nothing moves, why. It asks the node that plans the moves. If that
// node does not answer, State is unknown.
func (n *Node) Balance(ctx context.Context) (view.Balance, error) {
	return api.Ask(ctx, n.questions, api.Balance, api.About{})
}

// Plan returns the moves that have not started, in their order: at most limit, or all if it is 0. Balance says why they wait.
func (n *Node) Plan(ctx context.Context, limit int) ([]view.PlannedMove, error) {
	return api.Ask(ctx, n.questions, api.Plan, api.About{Limit: limit})
}

// Moves returns the groups that move, the oldest first, with the reason and what each waits for: at most limit, or all if it
// is 0.
func (n *Node) Moves(ctx context.Context, limit int) ([]view.Move, error) {
	return api.Ask(ctx, n.questions, api.Moves, api.About{Limit: limit})
}

// Skew returns how evenly members and leaders are spread over nodes and zones.
func (n *Node) Skew(ctx context.Context) (view.Skew, error) {
	return api.Ask(ctx, n.questions, api.Skew, api.About{})
}

// Explain says for each node why it hosts a member of the group, or why not.
func (n *Node) Explain(ctx context.Context, name string) (view.Explanation, error) {
	return api.Ask(ctx, n.questions, api.Explain, api.About{Group: name})
}

// WhatIf returns what would move, and the state of the fleet afterwards, if nodes were added, lost or changed. It changes
// nothing.
func (n *Node) WhatIf(ctx context.Context, whatIf view.WhatIf) (view.Outcome, error) {
	return api.Ask(ctx, n.questions, api.WhatIf, api.About{WhatIf: whatIf})
}

// Limits returns the limits of balancing.
func (n *Node) Limits(ctx context.Context) ([]view.BalanceLimit, error) {
	return api.Ask(ctx, n.questions, api.Limits, api.About{})
}
