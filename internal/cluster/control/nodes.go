package control

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Nodes drains and forgets nodes.
type Nodes struct{ *Deps }

// StateRequest drains a node (placement.Draining) or cancels its drain (placement.Active).
type StateRequest struct {
	Node string // name or id
	To   placement.State
	// Lasts makes it an operator's drain, which a restart does not end. It has no effect while the catalog has the rules of release 3.
	Lasts bool `msgpack:",omitempty"`
	// Departure is set by a node that drains itself. It makes an earlier drain more urgent, but never less so.
	Departure catalog.Departure `msgpack:",omitempty"`
}

func (ctl *Nodes) setNodeState(ctx context.Context, c *catalog.Machine, r *StateRequest) error {
	// An old copy may say that there is nothing to do. A node that stops cannot wait for a current one.
	drains := r.To == placement.Draining
	if drains {
		ctl.Router.CatchUpBriefly(ctx)
	} else if err := ctl.Router.CatchUp(ctx); err != nil {
		return err
	}
	node, err := c.FindNode(r.Node)
	if err != nil {
		return err
	}
	from, reason := []placement.State{placement.Active, placement.Suspect, placement.Joining}, r.Departure.Reason()
	switch {
	case !drains && ctl.Peers.IsRefused(node.ID):
		return fmt.Errorf("node %s runs a release that is too old: upgrade it first: %w", node.Name, catalog.ErrRefused)
	case !drains && !ctl.Peers.Hears(node.ID):
		return fmt.Errorf("node %s is not heard: start it first: %w", node.Name, catalog.ErrRefused)
	case !drains:
		from, reason = []placement.State{placement.Draining, placement.Inactive}, catalog.ReasonUndrained
	case r.Lasts:
		reason = catalog.ReasonDrained
	}
	reached := func(n catalog.Node) bool { return n.State == r.To || drains && n.State == placement.Inactive }
	switch {
	case node.Drained() && (r.Lasts || !drains), r.Lasts && ctl.Versions.Assumes(feature.LastingDrains):
		if _, err := ctl.Router.Propose(ctx, &catalog.SetDrain{ID: node.ID, Drained: drains}); err != nil || node.Drained() == drains {
			return err
		}
	case reached(node) && node.Departure() < r.Departure:
		_, err := ctl.Router.Propose(ctx,
			&catalog.SetNodeState{ID: node.ID, To: node.State, Reason: reason, IfState: []placement.State{node.State}})
		if errors.Is(err, catalog.ErrStateMoved) {
			return nil // the drain has ended meanwhile
		}
		return err
	case reached(node):
		return nil
	default:
		_, err = ctl.Router.Propose(ctx, &catalog.SetNodeState{ID: node.ID, To: r.To, Reason: reason, IfState: from})
		if errors.Is(err, catalog.ErrStateMoved) { // perhaps somebody else has done the same
			ctl.Router.CatchUpBriefly(ctx)
			if now, ok := c.Node(node.ID); ok && reached(now) {
				return nil
			}
		}
		if err != nil {
			return err
		}
	}
	ctl.Events.Add(view.Event{Kind: "node_" + r.To.String(), Node: node.Name, Detail: reason})
	return nil
}

// ForgetRequest declares that a node will not return.
type ForgetRequest struct {
	Node  string // name or id
	Force bool   // also if it is alive, and remove it from the list at once
}

func (ctl *Nodes) forgetNode(ctx context.Context, c *catalog.Machine, r *ForgetRequest) error {
	node, err := c.FindNode(r.Node)
	if errors.Is(err, catalog.ErrNoNode) {
		node, err = ctl.listAwaited(ctx, c, r, err)
	}
	if err != nil {
		return err
	}
	if ctl.Peers.Runs(node.ID) && !r.Force && node.State != placement.Inactive {
		if ctl.Peers.IsRefused(node.ID) {
			return fmt.Errorf("node %s is alive, with a release that is too old: upgrade it or stop it first: %w", node.Name, rpc.ErrNodeInUse)
		}
		return fmt.Errorf("node %s is alive: %w", node.Name, rpc.ErrNodeInUse)
	}
	if _, err = ctl.Router.Propose(ctx, &catalog.ForgetNode{ID: node.ID, Force: r.Force}); err != nil && !errors.Is(err, catalog.ErrNoNode) {
		return err
	}
	ctl.Peers.Gossip.Forget(node.ID)
	e := view.Event{Kind: "node_forgotten", Node: node.Name, Detail: "forgotten by an operator"}
	if hosted := c.NumHosted(node.ID); hosted > 0 && !r.Force {
		e.Detail += "; it leaves the list when its members are replaced, " + strconv.Itoa(hosted) + " now"
	}
	ctl.Events.Add(e)
	return nil
}

// listAwaited registers the node of a request if a recovered catalog waits for it and does not list it: it joined after the copy from which
// the catalog was recovered, or was forgotten before. Only a listed node can be forgotten, and one that hangs does not register itself.
// If there is no such node, listAwaited returns unknown.
func (ctl *Nodes) listAwaited(ctx context.Context, c *catalog.Machine, r *ForgetRequest, unknown error) (catalog.Node, error) {
	var found []catalog.RegisterNode
	for _, id := range ctl.Awaited(c) {
		if m, ok := ctl.Peers.Gossip.Member(id); ok && (r.Node == id.String() || r.Node == m.Name) {
			found = append(found, catalog.RegisterNode{ID: id, Name: m.Name, Zone: m.Zone, Weight: 1})
		}
	}
	switch {
	case len(found) == 0:
		return catalog.Node{}, unknown
	case len(found) > 1:
		return catalog.Node{}, fmt.Errorf("%d nodes are named %q: give an ID, such as %s: %w", len(found), r.Node, found[0].ID, group.ErrInvalidArgument)
	case !r.Force:
		return catalog.Node{}, fmt.Errorf("node %s is alive: %w", found[0].Name, rpc.ErrNodeInUse)
	}
	_, err := ctl.Router.ProposeTo(ctx, c.ID(), &found[0])
	return catalog.Node{ID: found[0].ID, Name: found[0].Name}, err
}

// SetState carries out a StateRequest from any node.
func (ctl *Nodes) SetState(ctx context.Context, r StateRequest) error {
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	if err := ctl.Do(ctx, Request{State: &r}); err != nil {
		return fmt.Errorf("fleet: make node %q %s: %w", r.Node, r.To, err)
	}
	return nil
}
