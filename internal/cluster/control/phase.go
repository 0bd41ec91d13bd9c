package control

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Adding a group with a state, removing or recovering one takes several steps in the group and one in the catalog, and each
// of them may be refused, lost or late. So the catalog first records the group's new phase. Every later step carries the epoch of that record. Once the
// record has changed, late steps are refused and the earlier ones are undone: the group's leader ends the seal of a removal, and
// the node of a member that was fenced for a recovery ends the fence.

// SetPhase records that a group is about to be removed or recovered, and returns its new record.
func (ctl *Deps) SetPhase(ctx context.Context, g *catalog.Group, to catalog.Phase) (*catalog.Group, error) {
	return ctl.changeGroup(ctx, &catalog.SetPhase{Name: g.Name, IfID: g.ID, To: to})
}

// A groupChange is a command of the catalog that returns the changed group.
type groupChange interface {
	catalog.Command
	Result([]byte) (*catalog.Group, error)
}

func (ctl *Deps) changeGroup(ctx context.Context, set groupChange) (*catalog.Group, error) {
	result, err := ctl.Router.Propose(ctx, set)
	if err != nil {
		return nil, err
	}
	return set.Result(result)
}

// cancel returns a group to service, also when ctx has ended. The error is ErrNoGroup if the group is gone, and ErrRefused if
// another removal or recovery has begun. After any other error the planner tries again.
func (ctl *Deps) cancel(ctx context.Context, g *catalog.Group) error {
	ctx, cancel := ctl.Exec.WithTimeout(context.WithoutCancel(ctx), rpc.AskTimeout)
	defer cancel()
	if _, err := ctl.Router.Propose(ctx, &catalog.SetPhase{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch}); err != nil {
		return fmt.Errorf("cancel the removal or recovery of group %q: %w", g.Name, err)
	}
	return nil
}

// FinishAbandoned finishes removals, and cancels recoveries and first states, whose node does not continue them.
func (ctl *Removals) FinishAbandoned(ctx context.Context, groups []*catalog.Group) {
	_ = ctl.Exec.Each(len(groups), replicastatus.Parallel, func(i int) error {
		g, finish := groups[i], ctl.FinishRemoval
		switch {
		case g.Phase == catalog.Recovering:
			finish = ctl.cancel
		case g.Phase == catalog.Loading:
			finish = ctl.dropLoading
		case g.Phase == catalog.Serving:
			finish = ctl.dropWithoutState
		}
		ctx, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
		defer cancel()
		if err := finish(ctx, g); err != nil {
			ctl.Log.Warn("the removal, recovery or first state of a group is not finished yet", "group", g.Name, "group_id", g.ID, "error", err)
		}
		return nil
	})
}

// dropWithoutState removes a group that was waiting for its first state when the catalog was recovered, if it did not get it. It cannot get
// it any more, since its PhaseEpoch has changed. If that is not certain, the planner asks for it again later, until an operator removes the
// group.
func (ctl *Removals) dropWithoutState(ctx context.Context, g *catalog.Group) error {
	if ctl.Replicas(ctx, g).lackState(g.First()) {
		return ctl.dropLoading(ctx, g)
	}
	_, err := ctl.Router.Propose(ctx, &catalog.SetPhase{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, To: g.Phase})
	return err
}

// lackState reports whether a group has certainly never had its first state: no replica has it, and most of the first members run without
// one. That a node has no replica proves nothing. It may have had one, and the group may have moved to nodes that the recovered catalog does
// not know.
func (s Replicas) lackState(first []catalog.Member) bool {
	lacking := 0
	for _, r := range s {
		switch {
		case r.State != Running:
		case r.Report.Commit > 0:
			return false
		case slices.Contains(first, catalog.Member{ID: r.Report.Member, Node: r.Node}):
			lacking++
		}
	}
	return 2*lacking > len(first)
}

// Reopen ends what a canceled removal or an unnecessary recovery left behind, in a group that this node leads. sealed is the
// epoch of the removal that sealed the group. A group that has a leader needs no recovery. Reopen also opens a group that has got its
// first state.
func (ctl *Deps) Reopen(ctx context.Context, g *catalog.Group, sealed uint64) error {
	if g.Unconfirmed && g.Phase == catalog.Serving {
		return ctl.archiveIfClosed(ctx, g) // anything else can wait until the group is confirmed
	}
	switch {
	case g.Phase == catalog.Recovering && !g.Lingers(): // else the next group of the name replaces it
		return ctl.cancel(ctx, g)
	case g.Phase == catalog.Serving && !g.MayLackState && sealed != 0 && g.PhaseEpoch > sealed:
		// The node that has recovered the group does this too, but may have stopped.
		if g.Recovered != "" && g.Replaces != 0 && !ctl.Retired.Has(g.Replaces) {
			ctl.retire(ctx, g.Replaces)
		}
		if c := ctl.Catalog.View(); c == nil {
			return rpc.ErrNobodyToAsk
		} else if c.Restores().Close(g) {
			return nil // until the other groups are back
		}
		return ctl.Exec.Outcome(ctx, func(done func(error)) { ctl.Calls.Unseal(g.ID, g.PhaseEpoch, done) })
	}
	return nil
}

// firstSeal is the PhaseEpoch with which a group that begins with a state is closed until it has its name.
const firstSeal = 1

// archiveIfClosed is for a group that this node leads, and that a recovered catalog has not confirmed yet. If a lost
// catalog has sealed it, it was probably archived or removed, so it must neither serve again nor be deleted. The
// planner finishes the archiving.
func (ctl *Deps) archiveIfClosed(ctx context.Context, g *catalog.Group) error {
	committed, err := ctl.Calls.Committed(ctx, g.ID)
	if err == nil {
		err = ctl.Calls.AwaitApplied(ctx, g.ID, committed)
	}
	if err != nil {
		return err
	}
	sealed, life, err := ctl.Calls.SealAndLife(ctx, g.ID)
	if err != nil || sealed == 0 {
		return err
	}
	c := ctl.Catalog.CurrentView()
	if c == nil || len(ctl.Awaited(c)) > 0 { // a node may be about to report the group that has the name now
		return rpc.ErrNobodyToAsk
	}
	switch {
	case sealed >= c.ID().Generation(): // it has ended for good, or the record here does not show the latest step yet
	case life%2 == 1: // it lingers, so it has no state to keep, and its archive would block the name
	case c.Restores().Close(g), g.Loaded && sealed == firstSeal && !c.LostTable(): // it has yet to be opened
	default:
		archive := &catalog.SetPhase{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, To: catalog.Archiving}
		_, err = ctl.Router.Propose(ctx, archive)
	}
	return err
}

// RecoveryIsOver reports whether the recovery that fenced a member was canceled, or another one has begun.
func RecoveryIsOver(g *catalog.Group, fenced uint64) bool {
	return fenced != 0 && g.PhaseEpoch > fenced
}

// Unfence ends the fence of this node's member for all recoveries before the present record.
func (ctl *Deps) Unfence(g *catalog.Group) error { return ctl.Snapshots.Unfence(g.ID, g.PhaseEpoch-1) }
