package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Recoveries replaces groups that have lost their quorum or cannot get past a command.
type Recoveries struct {
	*Deps
	groups *Groups
	states *States
}

// RecoverRequest recovers a group that has lost its quorum for good.
type RecoverRequest struct {
	Name    string
	Through string // the name of the node that the operator asked
}

func (ctl *Recoveries) recoverGroup(ctx context.Context, r *RecoverRequest) error {
	g, err := ctl.usedGroup(ctx, r.Name)
	if err != nil {
		return err
	}
	c := ctl.Catalog.Load()
	if c == nil { // the copy is being replaced
		return rpc.ErrNobodyToAsk
	}
	ns := catalog.NamesOf(c.Nodes())
	found := ctl.Replicas(ctx, g)
	for _, r := range found {
		// A leader without a majority gives up after a moment or, if the group sleeps, only when somebody needs it.
		if r.State == Running && r.Report.Leader == r.Node && ctl.confirmLeader(ctx, g.ID, r.Node) != nil {
			found = ctl.Replicas(ctx, g)
			break
		}
	}
	if err := ctx.Err(); err != nil {
		return err // a replica that did not answer in time may be alive
	}
	choose := found.Survivor
	if ctl.Retired.Has(g.ID) {
		choose = found.mostComplete // its replicas elect no leader, however many there are
	}
	from, err := choose(ns)
	if err != nil {
		return err
	}
	// See whether there are nodes for the new group before the survivor is fenced.
	if _, _, err := ctl.groups.chooseMembers(c, r.Name, g.Type, g.Replicas, catalog.Labels{}, "", true); err != nil {
		return err
	}
	how := fmt.Sprintf("recovered by an operator through node %s, from the member on node %s; not reached: %s", r.Through, ns.Of(from.Node), found.missing(ns))
	ctl.Log.Warn("recovering a group without a quorum", "group", r.Name, "group_id", g.ID, "how", how)
	return ctl.Replace(ctx, g, from, how)
}

// Replace replaces a group by a new one with the state of the survivor. If that fails, the survivor continues as before, but
// only after the recovery was canceled: a command that commits late is then refused.
func (ctl *Recoveries) Replace(ctx context.Context, g *catalog.Group, from Replica, how string) error {
	return ctl.replace(ctx, g, how, func(recovering *catalog.Group, use stateUser) error {
		return ctl.states.ReadUnsafe(ctx, recovering, from, use)
	}, func(g *catalog.Group) error {
		if ctl.Retired.Has(g.ID) {
			return nil
		}
		// A large state takes time to move. A majority that has returned meanwhile may have acknowledged commands.
		return ctl.Replicas(ctx, g).stillLost(from, ctl.nodeNames())
	})
}

type stateUser = func(StateHead, io.Reader) error

// replace replaces a group by a new one with the state that read passes on, if the last check succeeds.
func (ctl *Recoveries) replace(ctx context.Context, g *catalog.Group, how string, read func(recovering *catalog.Group, use stateUser) error, check func(recovering *catalog.Group) error) error {
	config := []byte(g.Config) // the answer of the catalog has none
	c := ctl.Catalog.View()
	if c == nil {
		return rpc.ErrNobodyToAsk
	}
	how = c.Restores().PausedOrigin(g) + how
	g, err := ctl.SetPhase(ctx, g, catalog.Recovering)
	if err != nil {
		return err
	}
	finished := ctl.sayWorking(g)
	defer finished()
	if err := read(g, func(h StateHead, state io.Reader) error {
		how = fmt.Sprintf("%s; it was group %s at index %d of term %d", how, g.ID, h.Index, h.Term)
		if len(how) > catalog.MaxReason {
			how = strings.ToValidUTF8(how[:catalog.MaxReason], "")
		}
		return ctl.groups.addWithState(ctx, AddRequest{Name: g.Name, Type: g.Type, Replicas: g.Replicas, Labels: g.Labels, Config: config,
			Replaces: g.ID, ReplacesEpoch: g.PhaseEpoch, Recovered: how, Keys: ReserveIfPossible}, state, func() error { return check(g) })
	}); err != nil {
		canceled := ctl.cancel(ctx, g)
		switch {
		case !undecided(err), canceled == nil:
			return err
		case !errors.Is(canceled, group.ErrNoGroup) || !ctl.wasDropped(ctx, g.ID):
			return fmt.Errorf("it is not known whether the group was replaced; recover it again if it does not serve: %w", err)
		} // it was replaced, and only the answer was lost
	}
	ctl.retire(ctx, g.ID)
	ctl.Events.Add(view.Event{Kind: "group_recovered", Group: g.Name, Detail: how})
	ctl.groups.awaitIndexed(ctx, g.Name)
	return nil
}

// undecided reports whether a command of the catalog that ended with err may have been carried out.
func undecided(err error) bool {
	var refused *catalog.Refusal
	return !errors.As(err, &refused) && !errors.Is(err, group.ErrInvalidArgument) && group.OutcomeOf(err) == group.Unknown
}

// ReadUnsafe fences the survivor of a group in phase Recovering, and passes its state to use, see ReadState.
func (ctl *States) ReadUnsafe(ctx context.Context, g *catalog.Group, from Replica, use func(StateHead, io.Reader) error) error {
	err := ctl.read(ctx, from.Node, readRequest{Group: g.ID, Recovery: g.PhaseEpoch}, func(h StateHead, state io.Reader) error {
		if h.Leader != 0 && h.Leader != from.Report.Leader {
			return fmt.Errorf("the member now follows node %s: look at the group again: %w", h.Leader, catalog.ErrRefused)
		}
		return use(h, state)
	})
	if err != nil {
		return fmt.Errorf("recover from the member on node %s: %w", from.Node, err)
	}
	return nil
}

// fence fences this node's member for a recovery, and returns its state.
func (ctl *States) fence(ctx context.Context, r readRequest) (head StateHead, state io.ReadCloser, err error) {
	if r.Group.IsCatalog() {
		return head, nil, fmt.Errorf("the catalog is recovered in another way: %w", catalog.ErrRefused)
	}
	var s engine.UnsafeExport
	if len(r.Skip) > 0 {
		s, state, err = ctl.Snapshots.ExportSkipping(ctx, r.Group, r.Recovery, r.Skip)
	} else {
		s, state, err = ctl.Snapshots.ExportUnsafe(ctx, r.Group, r.Recovery)
	}
	switch _, halted := errors.AsType[*applier.HaltedError](err); {
	case errors.Is(err, protocol.ErrEnded):
		return head, nil, fmt.Errorf("remove the group: %w", errHasEnded)
	case errors.Is(err, applier.ErrExportRefused), halted && len(r.Skip) > 0:
		return head, nil, fmt.Errorf("%w: %w", catalog.ErrRefused, err)
	case err != nil:
		return head, nil, err
	}
	// If the request came late, the recovery may be over. Then end the fence here, since nothing else would end it
	// soon.
	if c := ctl.Catalog.View(); c != nil {
		if g, ok := c.GroupByID(r.Group); ok && RecoveryIsOver(g, r.Recovery) {
			return head, nil, errors.Join(fmt.Errorf("the recovery was canceled: %w", catalog.ErrRefused), state.Close(), ctl.Unfence(g))
		}
	}
	return StateHead{StateInfo: applier.StateInfo{Index: s.Index, Term: s.Term}, Leader: s.Leader, Ticket: r.Ticket}, state, nil
}
