package control

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Removals removes groups, and finishes the tasks that other nodes have abandoned.
type Removals struct {
	*Deps
	groups  *Groups
	effects *Effects
	courier *coordinator.Courier
}

// RemoveRequest removes a group.
type RemoveRequest struct {
	Name  string
	Keep  bool // the group becomes an archive
	Force bool `msgpack:",omitempty"` // also if other groups lose messages or decisions

	// Group and PhaseEpoch are those of the record when the caller began. If they are set, the request can be repeated.
	Group      ident.GroupID `msgpack:",omitempty"`
	PhaseEpoch uint64        `msgpack:",omitempty"`
}

// A removalMode says on whose behalf a node finishes a removal.
type removalMode uint8

const (
	// An unattended removal retires no group. The former voters of a recovered catalog may finish one that only they
	// know of, while the group serves among the other nodes.
	unattended removalMode = iota
	requested
	forced // see RemoveRequest.Force
)

func (r *RemoveRequest) mode() removalMode {
	if r.Force {
		return forced
	}
	return requested
}

// pinRemoval ties a request to the group that has the name now, if that has replicas.
func (ctl *Deps) pinRemoval(ctx context.Context, r *RemoveRequest) error {
	records, err := ctl.Router.Records(ctx, catalog.Wanted{Names: []string{r.Name}})
	if err != nil {
		return err
	}
	if g, exists := records.Group(r.Name); exists {
		r.Group, r.PhaseEpoch = g.ID, g.PhaseEpoch
	}
	return nil
}

// alreadyGone answers a pinned request whose group has lost its name, usually through an earlier attempt.
func (ctl *Removals) alreadyGone(ctx context.Context, r *RemoveRequest) error {
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil {
		return err
	}
	mayExist := c.MayExist(r.Group) // first, because the group may be adopted at any moment
	_, archived := c.GroupByID(r.Group)
	next, taken := c.Group(r.Name)
	_, ended := c.Ended(r.Group)
	switch {
	case archived && r.Keep:
		return nil
	case taken && next.Loaded || mayExist:
		return fmt.Errorf("group %q was recovered or restored meanwhile: look again: %w", r.Name, catalog.ErrPhaseMoved)
	case ended && !r.Keep:
		return ctl.effects.removeEnded(ctx, r.Name, fmt.Errorf("group %q: %w", r.Name, group.ErrNoGroup))
	case archived || r.Keep:
		return fmt.Errorf("group %q: %w", r.Name, group.ErrNoGroup)
	}
	ctl.retire(ctx, r.Group) // the node of that attempt may have stopped before it did so
	return nil
}

func (ctl *Removals) removeGroup(ctx context.Context, r *RemoveRequest) error {
	g, err := ctl.Router.GroupNow(ctx, r.Name)
	if r.Group != 0 && (errors.Is(err, group.ErrNoGroup) || err == nil && g.ID != r.Group) {
		return ctl.alreadyGone(ctx, r)
	}
	if errors.Is(err, group.ErrNoGroup) && !r.Keep {
		return ctl.effects.removeEnded(ctx, r.Name, err)
	}
	if err != nil {
		return err
	}
	if r.Group != 0 && g.Phase == catalog.Serving && g.PhaseEpoch != r.PhaseEpoch { // the caller may have got a refusal
		return fmt.Errorf("a change of group %q was canceled meanwhile: look again: %w", r.Name, catalog.ErrPhaseMoved)
	}
	if r.Group != 0 && r.Keep && g.Phase == catalog.Archiving {
		return ctl.finishRemoval(ctx, g, r.mode(), ctl.inBackground)
	}
	if g.Lingers() && r.Keep {
		return fmt.Errorf("group %q has ended: %w", r.Name, group.ErrNoGroup)
	}
	if g.Unused() && r.Keep {
		if err := ctl.groups.Begin(ctx, r.Name); err != nil {
			return fmt.Errorf("keep its state: %w", err)
		}
		return ctl.removeGroup(ctx, r)
	}
	if g.Unused() {
		err := ctl.removeUnused(ctx, r.Name)
		if errors.Is(err, catalog.ErrPhaseMoved) {
			return ctl.removeGroup(ctx, r) // somebody has used it since
		}
		return err
	}
	to := catalog.Removing
	if r.Keep {
		to = catalog.Archiving
		// Only a leader can close the group, which a kept state needs. Find it before the group stops.
		if _, err := ctl.Router.AwaitServing(ctx, r.Name); err != nil {
			return fmt.Errorf("keep its state: %w", err)
		}
	}
	if g, err = ctl.SetPhase(ctx, g, to); err != nil {
		return err
	}
	return ctl.finishRemoval(ctx, g, r.mode(), ctl.inBackground)
}

// removeUnused removes a group that nobody has used yet. The error is ErrPhaseMoved if there is none of the name.
func (ctl *Removals) removeUnused(ctx context.Context, name string) error {
	c, err := ctl.Router.CompleteCatalog(ctx) // if the group has begun, it would come back
	if err != nil {
		return err
	}
	_, err = ctl.Router.ProposeTo(ctx, c.ID(), &catalog.RemoveGroup{Name: name, Unused: true})
	return err
}

// FinishRemoval takes the remaining steps of a removal that the catalog has recorded. Two nodes may do so at the same time.
func (ctl *Removals) FinishRemoval(ctx context.Context, g *catalog.Group) error {
	return ctl.finishRemoval(ctx, g, unattended, ctl.inBackground)
}

// inBackground waits a moment for f. So a removal has usually closed its streams when it returns, and no close reaches a receiver that is restored next.
func (ctl *Removals) inBackground(ctx context.Context, f func(context.Context)) {
	done := make(chan struct{})
	ctl.Exec.Background(func(ctx context.Context) { f(ctx); close(done) })
	_ = ctl.Exec.Await(ctx, settleTimeout, done)
}

func (ctl *Removals) finishRemoval(
	ctx context.Context, g *catalog.Group, mode removalMode, run func(context.Context, func(context.Context)),
) error {
	err := ctl.sealAndRemove(ctx, g, mode, run)
	var refused *catalog.Refusal
	switch {
	case err == nil:
		ctl.Events.Add(view.Event{Kind: "group_removed", Group: g.Name, Detail: "group id " + g.ID.String()})
		return nil
	case errors.Is(err, group.ErrNoGroup) && g.Phase == catalog.Removing,
		(errors.Is(err, group.ErrNoGroup) || errors.Is(err, catalog.ErrPhaseMoved)) && ctl.isArchived(ctx, g):
		return nil // another node was faster
	case errors.Is(err, catalog.ErrPhaseMoved):
		return err
	case errors.Is(err, catalog.ErrRefused), errors.As(err, &refused):
		return errors.Join(err, ctl.cancel(ctx, g))
	}
	return fmt.Errorf("the removal has begun, and the fleet continues it: %w", err)
}

// isArchived reports whether this group is an archive, and not another one with the same name.
func (ctl *Removals) isArchived(ctx context.Context, g *catalog.Group) bool {
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil {
		return false
	}
	a, ok := c.Archive(g.Name)
	return ok && a.ID == g.ID
}

// sealAndRemove seals a group and removes it. After the seal the group acknowledges nothing that the removal could lose or
// the archive could lack. run runs the last step, which closes its streams.
func (ctl *Removals) sealAndRemove(
	ctx context.Context, g *catalog.Group, mode removalMode, run func(context.Context, func(context.Context)),
) error {
	keep := g.Phase == catalog.Archiving
	err := ctl.Seal(ctx, g)
	if err != nil && keep {
		return fmt.Errorf("keep its state: %w", err)
	}
	var settled settleAnswer
	if !errors.Is(err, catalog.ErrRefused) && !errors.Is(err, group.ErrNoGroup) { // else it has ended or is gone
		settled = ctl.settleDebts(ctx, g, err == nil)
	}
	if settled.Debt != "" && mode != forced {
		return fmt.Errorf("%w: %s; try again when that is settled, or force the removal and lose it", catalog.ErrRefused, settled.Debt)
	}
	retires := mode != unattended && err != nil && !errors.Is(err, catalog.ErrRefused)
	remove := &catalog.RemoveGroup{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, Keep: keep}
	_, err = ctl.Router.Propose(ctx, remove)
	if retires && (err == nil || errors.Is(err, group.ErrNoGroup) && ctl.wasDropped(ctx, g.ID)) {
		ctl.retire(ctx, g.ID)
	}
	if err != nil {
		return err
	}
	if settled.Debt != "" {
		ctl.Log.Warn("a group was removed by force: messages are lost, or a transaction may be half done", "group", g.Name, "lost", settled.Debt)
	}
	if len(settled.Streams) > 0 {
		run(ctx, func(ctx context.Context) { ctl.courier.CloseStreams(ctx, settled.Streams) })
	}
	return nil
}

// wasDropped reports whether the catalog has removed or replaced a group. ErrNoGroup does not show that: the group may
// have ended, and a recovered catalog may have renamed it, or not have adopted it yet.
func (ctl *Deps) wasDropped(ctx context.Context, g ident.GroupID) bool {
	ctx, cancel := ctl.Exec.WithTimeout(context.WithoutCancel(ctx), rpc.AskTimeout)
	defer cancel()
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil || c.MayExist(g) {
		return false
	}
	_, listed := c.GroupByID(g)
	_, ended := c.Ended(g)
	return !listed && !ended
}

// sealTimeout limits how long a removal waits for the group's leader. A group without a leader can be removed too.
const sealTimeout = 3 * time.Second

// Seal makes a group refuse all commands and queries from now on. A group that has ended itself is refused.
func (ctl *Deps) Seal(ctx context.Context, g *catalog.Group) error {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, sealTimeout)
	defer cancel()
	_, err := ctl.askLeader(ctx, g, rpc.OpSeal, binary.LittleEndian.AppendUint64(nil, g.PhaseEpoch))
	return err
}

// errHasEnded is returned instead of the last state of a group.
var errHasEnded = fmt.Errorf("the group has ended itself, and with it its state: %w", catalog.ErrRefused)

func (ctl *Removals) serveSeal(ctx context.Context, g ident.GroupID, epoch uint64) error {
	ctl.awaitDebts(ctx, g)
	if err := ctl.Exec.Outcome(ctx, func(done func(error)) { ctl.Calls.Seal(g, epoch, done) }); err != nil {
		return err
	}
	if status, err := ctl.Directory.Status(ctx, g); err == nil && status.Info.Ended() {
		return errHasEnded
	}
	return nil
}
