package fleet

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Recover replaces a group that has lost its quorum for good. It asks every node that may host a member. Of the members
// in the group's newest known configuration, it chooses the one with the most complete log. The new group has the state
// of this member, the same name and another GroupID.
//
// Acknowledged commands that no reachable member had are lost, and members that return later are deleted. A message may then be
// lost or applied again, and a transaction stay half done. So the fleet never does this by itself, and confirm must be the group's name.
//
// Recover returns ErrRefused if the group has a leader, if a majority of the voters of that configuration is there (of
// both halves, while it changes), or if a node is alive but does not say what it has. If Recover fails, nothing changes,
// and the chosen member continues as before. If the outcome is unknown, for example because the process was killed,
// Recover can be called again. An archive with the group's name is neither used nor changed.
//
// Once Recover has succeeded, no node that it could reach uses the old group again, and a missing node stops its old
// replica as soon as it connects to one of those nodes. Until then, the missing nodes may form a majority and
// acknowledge commands of their own callers, which are lost. So stop them or their callers first, and do not start them
// while Recover runs.
func (n *Node) Recover(ctx context.Context, name, confirm string) error {
	fail := func(err error) error { return fmt.Errorf("fleet: recover group %q: %w", name, err) }
	if confirm != name {
		return fail(fmt.Errorf("acknowledged commands may be lost: confirm with the group's name, not %q: %w", confirm, ErrRefused))
	}
	if err := n.control.Do(ctx, control.Request{Recover: &control.RecoverRequest{Name: name, Through: n.cfg.Name}}); err != nil {
		return fail(err)
	}
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	if _, err := n.router.AwaitServing(ctx, name); err != nil {
		return fmt.Errorf("fleet: group %q was recovered, but does not serve yet: %w", name, err)
	}
	return nil
}

// CatalogRecovery says what RecoverCatalog would do now: which nodes were asked for their copies of the catalog, which copy is the
// newest, and which groups have lost their majority too. It changes nothing.
func (n *Node) CatalogRecovery(ctx context.Context) (view.CatalogRecovery, error) {
	return api.Ask(ctx, n.questions, api.CatalogRecovery, api.About{})
}

// RecoverCatalog replaces a catalog that has lost the majority of its voters for good. The new catalog begins with the newest copy
// that a reachable node has, and with that node as its only voter. More voters are added by themselves. Groups continue to serve
// meanwhile, and nothing that they acknowledged changes.
//
// Changes of the fleet that no reachable node knows are lost: for example, a node may have to be drained again. Groups that were
// added last are not lost if one of their nodes is there or returns: the new catalog adopts them. Nodes that return later, also
// former voters, follow the new catalog. confirm must be "catalog".
//
// In a fleet of more than nine nodes, only nine have a copy. If all of them are lost, confirm with "without-copy". The
// list of groups is then rebuilt from their replicas, which loses unused groups and the placement labels of the others.
//
// RecoverCatalog returns ErrRefused if a majority of the voters is there, if the catalog has a leader, if another recovery is under way,
// or if a node is alive but does not say what it has. With ignoreSilent, it ignores such nodes, and what only they know is lost. If it fails, nothing changes.
func (n *Node) RecoverCatalog(ctx context.Context, confirm string, ignoreSilent bool) error {
	withoutCopy := confirm == control.WithoutCopy
	if confirm != catalog.GroupName && !withoutCopy {
		return fmt.Errorf("fleet: the last changes of the fleet may be lost: confirm with %q, not %q: %w", catalog.GroupName, confirm, ErrRefused)
	}
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	before := n.catalog.Group()
	request := control.CatalogRecoverRequest{Through: n.cfg.Name, IgnoreSilent: ignoreSilent, WithoutCopy: withoutCopy}
	if err := n.control.CatalogRecovery.RecoverCatalog(ctx, request); err != nil {
		return fmt.Errorf("fleet: %w", err)
	}
	for {
		changed := n.catalog.Changed()
		if c := n.catalog.View(); c != nil && c.ID() > before {
			return nil
		}
		if err := n.exec.Await(ctx, 0, changed); err != nil {
			return fmt.Errorf("fleet: the catalog was recovered, and this node has no copy of it yet: %w", err)
		}
	}
}
