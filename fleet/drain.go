package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Drain starts the drain of a node, by name or id: its leaderships and members move to other nodes. DrainProgress
// returns how far it is. The drain holds until Undrain, also if the node restarts, is declared dead or leaves the list
// of nodes. [view.Node.Drained] reports it. The error is ErrRefused for a dead node.
//
// A program drains its own node with Deactivate or Shutdown. That drain ends with the next Activate.
func (n *Node) Drain(ctx context.Context, node string) error {
	return n.control.Nodes.SetState(ctx, control.StateRequest{Node: node, To: placement.Draining, Lasts: true})
}

// Undrain makes a drained or draining node active again. The error is ErrRefused if the node does not run.
func (n *Node) Undrain(ctx context.Context, node string) error {
	return n.control.Nodes.SetState(ctx, control.StateRequest{Node: node, To: placement.Active})
}

// Drained reports whether a drain of [Node.Drain] holds for this node, by its own copy of the catalog.
func (n *Node) Drained() bool {
	c := n.catalog.View()
	if c == nil {
		return false
	}
	me, _ := c.Node(n.id)
	return me.Drained()
}

// Forget declares that a node will not return. From then on the node is dead. Its members are replaced if their group
// still has a majority and another node can take them. When the last one is replaced, the node is removed from the list
// of nodes. DrainProgress returns how far that is, and which members cannot be replaced. Calling Forget again changes
// nothing. Data that only this node had is lost; Forget cannot check for that, since the node is away.
//
// If the node is alive and not inactive, Forget returns an error. With force there is no such check, and the node
// is removed from the list at once, even if it still has members. If its process runs, it enters the fleet again within seconds: stop it
// first.
func (n *Node) Forget(ctx context.Context, node string, force bool) error {
	err := n.do(ctx, control.Request{Forget: &control.ForgetRequest{Node: node, Force: force}})
	return failed(err, "forget node %q", node)
}

// Pause stops the planner from starting moves, including repairs, until Resume is called. Moves that have started
// continue, and a node with [Config.LeaveOnShutdown] can still leave. by and reason tell other operators who paused the
// moves, and why.
func (n *Node) Pause(ctx context.Context, by, reason string) error {
	err := n.do(ctx, control.Request{Settings: &control.SettingsRequest{Pause: &control.PauseRequest{By: by, Reason: reason}}})
	return failed(err, "pause moves")
}

// Resume ends a pause. Without a pause it does nothing.
func (n *Node) Resume(ctx context.Context, by string) error {
	err := n.do(ctx, control.Request{Settings: &control.SettingsRequest{Resume: &control.PauseRequest{By: by}}})
	return failed(err, "resume moves")
}

// SetLimits changes limits of balancing, by name, for the whole fleet. They stay until they are changed again. An empty
// value resets a limit to its default. If one of the values is wrong, the error is group.ErrInvalidArgument, and
// nothing changes.
func (n *Node) SetLimits(ctx context.Context, values map[string]string) error {
	err := n.do(ctx, control.Request{Settings: &control.SettingsRequest{Limits: values}})
	return failed(err, "set limits")
}

// do carries out a task within Config.CallTimeout, unless ctx has a deadline.
func (n *Node) do(ctx context.Context, r control.Request) error {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	return n.control.Do(ctx, r)
}

// Deactivate drains the node: it gets no new members, and its leaderships and members move to other nodes. It returns
// when the node has no members left and is inactive. If ctx ends first, the drain continues, and Deactivate can be
// called again. progress may be nil; it is called whenever the progress changes. The next Activate ends this drain,
// but not one of [Node.Drain]. An Activate that is still running ends first, and may return context.Canceled.
//
// If ctx has a deadline, members move at full speed, even if that slows calls down.
func (n *Node) Deactivate(ctx context.Context, progress func(view.DrainProgress)) error {
	how := catalog.Unhurried
	if _, limited := ctx.Deadline(); limited {
		how = catalog.Stopping
	}
	return n.drainer.While(ctx, how, func(p view.DrainProgress, changed bool) error {
		if changed && progress != nil {
			progress(p)
		}
		return nil
	})
}

// Shutdown drains the node like Deactivate, as long as that makes progress, and then closes it. Members that no other
// node can take stay, and continue at the next Open. That is logged, but is not an error. It also happens when all
// nodes of a fleet are stopped at once. Only Deactivate ensures that no member is left on the node.
//
// The error says that ctx ended during the drain, or what failed. The node is closed in any case. progress may be nil;
// it is called as by Deactivate.
//
// With [Config.LeaveOnShutdown], Shutdown returns nil only if the node has left the fleet, so that its data directory
// can be discarded. Until ctx ends, the node keeps serving and draining, also while no other node can take its members.
// The error then is [ErrStillNeeded].
func (n *Node) Shutdown(ctx context.Context, progress func(view.DrainProgress)) error {
	n.stopping.Store(true)
	if !n.cfg.LeaveOnShutdown {
		return errors.Join(n.drainer.ForStop(ctx, progress), n.Close())
	}
	err := n.drainer.ForGood(ctx, progress)
	switch {
	case err == nil:
	case n.cfg.InMemory:
		err = fmt.Errorf("%w: the replicas in the memory of node %s are lost: %w", ErrStillNeeded, n.cfg.Name, err)
	default:
		err = fmt.Errorf("%w: keep the data directory %s, and start node %s with it again: %w",
			ErrStillNeeded, n.cfg.DataDir, n.cfg.Name, err)
	}
	return errors.Join(err, n.Close())
}

// giveUpLeaderships transfers leaderships to nodes that stay. It says first that this node stops, because the others
// would give it back the groups that it should lead, and their callers would wait for an election when it has stopped.
func (n *Node) giveUpLeaderships() {
	if n.peers.Gossip != nil {
		if err := n.peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.State = gossip.StateLeaving }); err != nil {
			n.log.Debug("the fleet was not told that the node stops", "error", err)
		}
	}
	n.reconciler.TransferAll(leaveTimeout)
}
