package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A RemoveOption changes how a group is removed.
type RemoveOption func(*control.RemoveRequest)

// Keep makes the group an archive, whatever its size. Its members keep the last state, and use as much memory and disk as before, but
// answer nobody. The fleet still replaces them when nodes fail. A group of the same name can then be added with Restore, or another
// one without it. The next archive of the name replaces this one.
func Keep() RemoveOption { return func(r *control.RemoveRequest) { r.Keep = true } }

// ForceRemoval removes a group although other groups lose by it: its undelivered messages are never applied, and a transaction that it has
// decided stays half done. The node logs a warning then. If another node must finish the removal, that one does not force it.
func ForceRemoval() RemoveOption { return func(r *control.RemoveRequest) { r.Force = true } }

// RemoveConsensusGroup removes a group. Its members stop and delete their data; those on nodes that are away do so when
// they return. Without Keep the state is lost. If the group's leader cannot be reached within 3 s, the group is removed
// anyway. Then its members may still acknowledge commands until they hear of the removal, and these commands are lost
// too.
//
// First it delivers the group's messages, unless Keep keeps them, and the decisions of the transactions that it coordinates. If that fails for
// 3 s, the error is ErrRefused; see ForceRemoval. A transaction that is not decided yet is aborted; with Keep, it runs again
// when the archive is restored.
//
// If no group has the name, it cancels the pending effects of the groups that had it and have ended themselves.
//
// If a removal is refused, for example because a group that should be kept has ended itself, nothing changes. If ctx ends or the node
// stops after the removal has begun, the fleet finishes it.
func (n *Node) RemoveConsensusGroup(ctx context.Context, name string, opts ...RemoveOption) error {
	r := control.RemoveRequest{Name: name}
	for _, o := range opts {
		o(&r)
	}
	if err := n.do(ctx, control.Request{Remove: &r}); err != nil {
		return fmt.Errorf("fleet: remove group %q: %w", name, err)
	}
	if route, ok := n.router.Table.Get(name); ok {
		n.router.Forget(name, route.Group)
	}
	return nil
}

// archivedType returns the type of the archive of a name.
func (n *Node) archivedType(ctx context.Context, name string) (string, error) {
	for _, catchUp := range []bool{false, true} { // this node's copy of the catalog may not have the archive yet
		if catchUp {
			n.router.CatchUpBriefly(ctx)
		}
		archives, err := n.Archives(ctx)
		if err != nil {
			return "", err
		}
		for _, a := range archives {
			if a.Name == name {
				return a.Type, nil
			}
		}
	}
	return "", ErrNoArchive
}

// DropArchive deletes the archive of a name. It returns ErrNoArchive if there is none.
func (n *Node) DropArchive(ctx context.Context, name string) error {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	_, err := n.router.Propose(ctx, &catalog.DropArchive{Name: name})
	if errors.Is(err, ErrNoArchive) { // a recovered catalog may have yet to adopt it
		_, err = n.archivedType(ctx, name)
		if err == nil {
			_, err = n.router.Propose(ctx, &catalog.DropArchive{Name: name})
		}
	}
	if err != nil {
		return fmt.Errorf("fleet: drop archive %q: %w", name, err)
	}
	n.events.Add(view.Event{Kind: "archive_dropped", Group: name, Detail: "the state that was kept of the removed group is deleted"})
	return nil
}
