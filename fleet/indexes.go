package fleet

import (
	"context"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
)

// Indexes returns the global indexes that the fleet has or that any node declares, sorted by type and name.
//
// The other methods for indexes need an active node. Their errors match [group.ErrInvalidArgument] for an index that is not listed here.
func (n *Node) Indexes(ctx context.Context) ([]view.GlobalIndex, error) {
	return api.Ask(ctx, n.questions, api.Indexes, api.About{})
}

// IndexRows returns the first rows that have a key in a global index, also if they are duplicates. The key is JSON, but a string or a time needs no
// quotes. limit is at most 1,000; 0 means 20. The error is [group.ErrIndexNotReady] until all existing rows are indexed.
func (n *Node) IndexRows(ctx context.Context, typeName, index, key string, limit int) (view.IndexRows, error) {
	return adminNode{n}.IndexRowsWithin(ctx, "", typeName, index, key, limit)
}

func (n adminNode) IndexRowsWithin(ctx context.Context, prefix, typeName, index, key string, limit int) (view.IndexRows, error) {
	v, err := n.indexes.Find(ctx, indexes.Search{Type: typeName, Index: index, Key: key, Prefix: prefix, Limit: limit})
	return v, failed(err, "look up a key in global index %q of type %q", index, typeName)
}

// IndexDuplicates returns the rows that share a key in a unique global index, at most two of each object. limit counts keys, and is otherwise like that of
// [Node.IndexRows], as are the errors.
func (n *Node) IndexDuplicates(ctx context.Context, typeName, index string, limit int) (view.IndexRows, error) {
	v, err := n.indexes.Duplicates(ctx, indexes.Search{Type: typeName, Index: index, Limit: limit})
	return v, failed(err, "list the duplicates in global index %q of type %q", index, typeName)
}

// VerifyIndex compares a global index with the rows of all objects while both are in use, and removes the entries that have no rows. Faults are in the
// result, see [view.IndexCheck.OK]. An error means that the check is incomplete, as when an object is unavailable.
//
// It loads each object and may take minutes, so Config.CallTimeout limits only each request.
func (n *Node) VerifyIndex(ctx context.Context, typeName, index string) (view.IndexCheck, error) {
	v, err := n.indexes.Verify(ctx, typeName, index)
	return v, failed(err, "verify global index %q of type %q", index, typeName)
}

// RebuildIndex starts to build a global index again from its rows, in a number of shards, or in as many as now for 0. The index serves meanwhile. That
// repairs all faults that [Node.VerifyIndex] finds, except duplicates. [Node.AwaitIndex] waits for the end.
//
// The error is [ErrRefused] if the index is being dropped, or if no node has a build that declares it.
func (n *Node) RebuildIndex(ctx context.Context, typeName, index string, shards int) error {
	return failed(n.indexes.Rebuild(ctx, typeName, index, shards), "rebuild global index %q of type %q", index, typeName)
}

// DropIndex deletes a global index after a rollback, so that builds without it can change the rows. Keys are no longer unique from then on. The error is
// [ErrRefused] while all nodes declare the index.
func (n *Node) DropIndex(ctx context.Context, typeName, index string) error {
	return failed(n.indexes.Drop(ctx, typeName, index), "drop global index %q of type %q", index, typeName)
}

// AwaitIndex returns when the state of a global index is [view.IndexReady], and it has all that was committed before the call. It asks each object of the
// type. Only ctx limits its time, so it also waits for a deploy to finish and for duplicates to be fixed.
func (n *Node) AwaitIndex(ctx context.Context, typeName, index string) error {
	return failed(n.indexes.Await(ctx, typeName, index), "wait for global index %q of type %q", index, typeName)
}
