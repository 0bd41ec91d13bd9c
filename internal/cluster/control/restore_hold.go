package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// The groups of a backup call each other, so none may act before all are back. A group that begins with a state is closed until its
// leader opens it, see Reopen: it takes no calls, and its timers, effects and hooks wait. The catalog records a restore before its first
// group, and leaders open no group of it until the record says that it is complete. The record outlives the node that restores.
//
// A group that is planted has no seal. Each of its members asks the record itself, see AwaitsRestore.

// holdRestore records that a restore has begun, and returns the records.
func (ctl *Restores) holdRestore(ctx context.Context, c *catalog.Machine, backup string, o view.RestoreOptions) ([]catalog.Restore, error) {
	this := catalog.Restore{Backup: backup, Names: slices.Sorted(slices.Values(o.Names)), Prefix: o.Prefix, Type: o.Type, Paused: o.PauseEffects}
	this.Enforced = ctl.Versions.FleetHas(feature.EnforcedRestores)
	if o.As != "" {
		this.Names, this.Prefix = []string{o.As}, ""
	}
	this.PlantsFrom = ctl.plantsFrom(c, this)
	parts, set := this.Split(), make(map[string]string)
	for _, before := range c.Restores() {
		running := slices.ContainsFunc(c.Restores(), func(r catalog.Restore) bool {
			return !r.Complete && r.Backup == before.BackupID() // it records a group's pause before it adds the group
		})
		gone := before.Complete && !running && !c.HasRestored(before)
		if gone || (this.Whole() && !(before.BackupID() == backup && before.Paused && before.Complete)) {
			set[before.Key()] = "" // its groups are gone, or this restore takes them over
		}
		if before.Paused && (!before.Complete || c.HasRestored(before)) {
			for i := range parts {
				parts[i].Paused = parts[i].Paused || parts[i].Same(before) // a repetition does not end the pause
			}
		}
	}
	for _, r := range parts {
		set[r.Key()] = r.Value()
	}
	_, err := ctl.Router.Propose(ctx, &catalog.SetSettings{Settings: set})
	return parts, err
}

// plantsFrom returns catalog.Restore.PlantsFrom for a new record, which may take the place of incomplete ones.
func (ctl *Restores) plantsFrom(c *catalog.Machine, this catalog.Restore) ident.GroupID {
	if !ctl.Versions.FleetHas(feature.BulkRestores) {
		return 0
	}
	from := c.NextGroup() // first, because another restore is recorded before it adds a group
	for _, r := range c.Restores().Incomplete() {
		mayReplace := this.Whole() || (r.Backup == this.Backup && r.Prefix == this.Prefix && r.Type == this.Type)
		if r.PlantsFrom != 0 && mayReplace {
			from = min(from, r.PlantsFrom)
		}
	}
	return from
}

// changeRestores changes records of restores.
func (ctl *Restores) changeRestores(ctx context.Context, records []catalog.Restore, change func(*catalog.Restore)) error {
	set := make(map[string]string)
	for _, r := range records {
		before := r.Value()
		if change(&r); r.Value() != before {
			set[r.Key()] = r.Value()
		}
	}
	if len(set) == 0 {
		return nil
	}
	if _, err := ctl.Router.Propose(ctx, &catalog.SetSettings{Settings: set}); err != nil {
		return err
	}
	ctl.Router.CatchUpBriefly(ctx) // so that the leaders hear of it at once, see addGroup
	return nil
}

func complete(r *catalog.Restore) { r.Complete = true }

// AcceptRestore declares all restores complete, with the groups that they have added so far.
func (ctl *Restores) AcceptRestore(ctx context.Context) error {
	release, err := ctl.Router.Role.HoldTable(ctx)
	if err != nil {
		return err
	}
	defer release()
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil {
		return err
	}
	held := c.Restores().Incomplete()
	if err := ctl.changeRestores(ctx, held, complete); err != nil {
		return err
	}
	ctl.awaitIndexed(ctx, held)
	return nil
}

// ResumeEffects ends all pauses of effects.
func (ctl *Restores) ResumeEffects(ctx context.Context) error {
	c, err := ctl.Router.CurrentView(ctx)
	if err != nil {
		return err
	}
	return ctl.changeRestores(ctx, c.Restores(), func(r *catalog.Restore) { r.Paused = false })
}

// EffectsPaused reports whether the effects of a group must wait, by a copy of the catalog that may be nil. loaded says that the group
// began with a state. A copy that has the group has its restore too, since that was recorded before.
func EffectsPaused(c catalog.View, id ident.GroupID, loaded bool) bool {
	if c == nil || c.NextGroup() <= id && loaded && !c.OnlyHead() { // a head is stored before a member starts
		return loaded
	}
	restores := c.Restores()
	if len(restores) == 0 {
		return false
	}
	g, ok := c.GroupByID(id)
	if !ok { // it has ended, or is newer than the copy
		return slices.ContainsFunc(restores, func(r catalog.Restore) bool { return r.Paused && (r.Whole() || loaded) })
	}
	return restores.Pause(g)
}

// AwaitsRestore reports whether a group without a seal must not act yet, by a view that may be nil. loaded says that
// the group began with a state. Then it also waits while the view is too old to tell.
func AwaitsRestore(c catalog.View, id ident.GroupID, loaded bool) bool {
	if c == nil || (c.NextGroup() <= id && !c.OnlyHead()) { // a head is stored before a member is planted
		return loaded
	}
	mayExist := c.MayExist(id) // first, because the group may be adopted at any moment
	// The record comes before the restores, since a view that has the group has its restore too.
	if g, listed := c.GroupByID(id); listed {
		return g.Loaded && (g.AwaitsPlanting() || c.Restores().KeepWaiting(id, g))
	}
	if _, ended := c.Ended(id); ended { // its effects go on
		return false
	}
	return loaded && (!mayExist || c.Restores().KeepWaiting(id, nil)) // it may be left from an interrupted batch
}

// orAwaitRestore replaces the catalog's refusal of a new group by a retriable error, if a restore has begun meanwhile.
func (ctl *Groups) orAwaitRestore(ctx context.Context, refusal error, name, typeName string) error {
	if !errors.Is(refusal, catalog.ErrRefused) {
		return refusal
	}
	if ctl.Catalog.Subscribes() { // placing the group again makes a holder check both
		again := Request{Place: &AddRequest{Name: name, Type: typeName, Replicas: 1}}
		_, err := ctl.Router.AskHolder(ctx, ctl.Router.CatalogLeader(), rpc.EncodeRequest(rpc.OpForward, again),
			rpc.AskTimeout)
		return cmp.Or(err, refusal)
	}
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil {
		return refusal
	}
	return cmp.Or(awaitRestore(c, name, typeName), awaitRewind(c, name, typeName), refusal)
}

// awaitRestore returns a retriable error if a restore may still add a group of this name.
func awaitRestore(c catalog.View, name, typeName string) error {
	if err := c.Restores().Await(name, typeName); err != nil {
		return fmt.Errorf("%w: %w", err, rpc.ErrNobodyToAsk)
	}
	return nil
}
