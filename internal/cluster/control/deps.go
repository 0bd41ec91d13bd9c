package control

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/homes"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/placement"
)

// Deps has the parts of a node that all jobs work with. Its methods are the steps that they share, such as reading the catalog and
// asking a group's leader. All fields are required.
type Deps struct {
	Following    *homes.Policy
	ID           ident.NodeID
	Boot         uint64 // identifies this process
	Name         string
	Log          *slog.Logger
	Exec         *scheduler.Scope
	Calls        *engine.Calls
	Lifecycle    *engine.Lifecycle
	Snapshots    *engine.Snapshots
	Directory    *engine.Directory
	Health       *engine.Health
	Clock        *engine.Clock
	Versions     *engine.Versions
	EffectRunner *effects.Runner
	Client       *rpc.Client
	Peers        *peers.Peers
	Catalog      *catalog.Local
	Router       *router.Router
	Members      *replicastatus.Members
	Events       *events.Log
	Retired      *retired.List
	Draw         func() uint64 // a random number, never zero
}

// Awaited returns the nodes that gossip hears and that may host groups which a recovered catalog does not know.
func (ctl *Deps) Awaited(c catalog.View) []ident.NodeID {
	if c.ID() == ident.Catalog {
		return nil
	}
	nodes := append(ctl.Peers.Active(), ctl.ID)
	if c.LostTable() { // any group may be on the nodes that are down
		for _, n := range c.Nodes() {
			if n.State != placement.Inactive && !n.Forgotten && !slices.Contains(nodes, n.ID) {
				nodes = append(nodes, n.ID)
			}
		}
	}
	return slices.DeleteFunc(nodes, c.Told)
}

func (ctl *Deps) nodeNames() (ns catalog.Names) {
	if c := ctl.Catalog.View(); c != nil {
		ns = catalog.NamesOf(c.Nodes())
	}
	return ns
}

// askLeader sends a request to the leader of a group. The leader may get it twice.
func (ctl *Deps) askLeader(ctx context.Context, g *catalog.Group, op rpc.Operation, body []byte) (answer []byte, err error) {
	return ctl.askLeaderWith(ctx, g, rpc.AppendGroup(nil, op, g.ID, body))
}

func (ctl *Deps) askLeaderWith(ctx context.Context, g *catalog.Group, request []byte) (answer []byte, err error) {
	err = ctl.Router.AtLeader(ctx, g.Name, func(ctx context.Context, route cache.Route) (err error) {
		switch {
		case route.Group < g.ID: // this drops the route, and the next attempt finds the group
			return fmt.Errorf("group %q: the route leads to the previous group of this name: %w", g.Name, group.ErrNoMember)
		case route.Group > g.ID:
			return fmt.Errorf("group %q was removed and added again: %w", g.Name, group.ErrNoGroup)
		}
		answer, err = ctl.Client.Ask(ctx, route.Leader, request)
		return err
	})
	return answer, err
}

// atLeader calls do with the node that leads a group, which need not have a name, or that can begin to lead it. It repeats that while it can
// help.
func (ctl *Deps) atLeader(ctx context.Context, g *catalog.Group, do func(node ident.NodeID) error) error {
	finding, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	for tries := 0; ; tries++ {
		err := error(rpc.ErrNoLeader)
		report, leads := ctl.Members.AskLeader(finding, g)
		node := report.Elects()
		if leads {
			node = report.Leader
		}
		if node != 0 {
			if err = do(node); err == nil || !router.Retriable(err) {
				return err
			}
		}
		if e := ctl.Router.Backoff(finding, tries, err); e != nil {
			return fmt.Errorf("group %q: %w; last: %w", g.Name, e, err)
		}
	}
}

// atAnyMember calls do with the nodes of a group's members, one after another, until one succeeds.
func (ctl *Deps) atAnyMember(ctx context.Context, g *catalog.Group, do func(node ident.NodeID) error) error {
	finding, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	for tries := 0; ; tries++ {
		err := error(rpc.ErrNobodyToAsk)
		for _, m := range g.Configured() {
			if !ctl.Peers.Hears(m.Node) {
				continue
			}
			if err = do(m.Node); err == nil {
				return nil
			}
		}
		if e := ctl.Router.Backoff(finding, tries, err); e != nil {
			return fmt.Errorf("group %q: %w; last: %w", g.Name, e, err)
		}
	}
}

// Wake returns when a group has a leader that a majority follows. That leader brings all members up to date.
func (ctl *Deps) Wake(ctx context.Context, g *catalog.Group) error {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	return ctl.atLeader(ctx, g, func(node ident.NodeID) error { return ctl.confirmLeader(ctx, g.ID, node) })
}

// confirmLeader returns nil if a node leads a group and has a majority. It wakes the group if that sleeps.
func (ctl *Deps) confirmLeader(ctx context.Context, g ident.GroupID, node ident.NodeID) error {
	if node == ctl.ID {
		_, err := ctl.Calls.Committed(ctx, g)
		return err
	}
	_, err := ctl.Client.Ask(ctx, node, rpc.AppendConfirm(nil, g))
	return err
}
