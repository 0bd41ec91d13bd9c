package fleet

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// TransferAll transfers all leaderships, as Close does first.
func (n *Node) TransferAll() { n.reconciler.TransferAll(leaveTimeout) }

// GiveUpLeaderships announces that the node stops, and transfers all leaderships, as Close does first.
func (n *Node) GiveUpLeaderships() { n.giveUpLeaderships() }

// Advance takes the next step of a group now, as after a change.
func (n *Node) Advance(ctx context.Context, name string) {
	if g, ok := n.catalog.Load().Group(name); ok {
		n.reconciler.Advance(ctx, g.ID)
	}
}

// StepOf returns the next step of a group that this node leads.
func (n *Node) StepOf(ctx context.Context, name string) (string, error) {
	g, ok := n.catalog.Load().Group(name)
	if !ok {
		return "", ErrNoGroup
	}
	r, err := n.members.Status(ctx, g.ID)
	return r.Step, err
}

// CarryOut commits targets as if the planner had decided them.
func (n *Node) CarryOut(ctx context.Context, targets ...catalog.Target) error {
	return n.reconciler.CarryOut(ctx, n.catalog.Load(), &planner.Decision{Targets: targets, Report: &planner.Report{}})
}
