package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A name without a group is read like a new group, if its type is created on demand. That is wrong while the name has an archive: the data
// is stored, and no command could create the group.

// archivedError says that a name has no group, but an archive.
type archivedError struct{ name string }

func (e archivedError) Error() string { return fmt.Sprintf("group %q: %v", e.name, group.ErrNoGroup) }
func (archivedError) Unwrap() error   { return group.ErrNoGroup }

func hasArchive(c *catalog.Machine, name string) bool {
	if c == nil {
		return false
	}
	_, ok := c.Archive(name)
	return ok
}

// ServeLocate answers a node without a copy of the catalog that asks for the group of a name.
func (r *Router) ServeLocate(ctx context.Context, request LocateRequest) (LocateReply, error) {
	if request.Name != catalog.GroupName && r.hasFormerView() {
		return LocateReply{}, fmt.Errorf("node %s has no copy of the recovered catalog yet: %w", r.Name, rpc.ErrNotActive)
	}
	locate := r.LocateHere
	if request.Now {
		locate = r.LocateNow
	}
	reply, err := locate(ctx, request.Name)
	if request.Archives && errors.As(err, new(archivedError)) {
		return LocateReply{Archived: true}, nil
	}
	return reply, err
}

// mayReadNew returns nil if a name can be read like a new group, after gone has said that it has none.
func (r *Router) mayReadNew(ctx context.Context, name, typeName string, gone error) error {
	if err := r.checkDeployed(ctx, typeName); err != nil {
		return err
	}
	var reply LocateReply
	if errors.Is(gone, protocol.ErrDormant) { // the group has said so, which knows nothing of archives
		if reply.Archived = hasArchive(r.Catalog.Load(), name); r.Catalog.Load() == nil {
			reply, gone = r.locateAway(ctx, LocateRequest{Name: name})
			if gone != nil && !errors.Is(gone, group.ErrNoGroup) {
				return gone
			}
		}
	}
	if reply.Archived || errors.As(gone, new(archivedError)) {
		return catalog.ArchivedError(name)
	}
	return nil
}

// explainMissing returns the error of a command that has found no group, and must not create one. If another command of
// its type could, the caller takes gone to mean that the name is free, so an archive or an unknown type comes first.
func (r *Router) explainMissing(ctx context.Context, name string, o *calloption.Options, gone error) error {
	if o.Withheld == nil {
		return gone
	}
	return cmp.Or(r.mayReadNew(ctx, name, o.Type, gone), gone)
}

// checkDeployed returns an error if no node has a type. The caller's own definition would otherwise answer for objects
// that can never exist.
func (r *Router) checkDeployed(ctx context.Context, typeName string) error {
	if r.Calls.HasType(typeName) {
		return nil
	}
	isDeployed := func(v catalog.View) bool {
		return v != nil &&
			slices.ContainsFunc(v.Nodes(), func(n catalog.Node) bool { return n.ID != r.ID && n.Types.Has(typeName) })
	}
	if isDeployed(r.Catalog.View()) {
		return nil
	}
	v, err := r.CurrentView(ctx)
	if err == nil && !isDeployed(v) {
		err = fmt.Errorf("no node has the type %q: %w", typeName, group.ErrUnknownType)
	}
	return err
}
