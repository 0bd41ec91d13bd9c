package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// Restores adds the groups of backups.
type Restores struct {
	*Deps
	groups   *Groups
	removals *Removals
	tempDir  string
}

// Restore adds the groups of a backup, which is read from the newest of its files to the oldest.
func (ctl *Restores) Restore(ctx context.Context, from io.Reader, o view.RestoreOptions) (view.Restored, error) {
	none := view.Restored{}
	if o.As == catalog.GroupName {
		return none, fmt.Errorf("the name %q stands for the fleet's own state: choose another: %w", o.As, group.ErrInvalidArgument)
	}
	if o.DropLingering && (o.KeepExisting || o.As != "") {
		return none, fmt.Errorf("a restore that drops lingering groups can neither keep existing groups nor give a "+
			"new name: %w", group.ErrInvalidArgument)
	}
	chain, err := backup.NewChain(from)
	if err != nil {
		return none, fmt.Errorf("%w: %w", err, group.ErrInvalidArgument)
	}
	chain.TempDir = ctl.tempDir
	head := &chain.Head
	o.PauseEffects = o.PauseEffects || head.EffectsPaused
	release, err := ctl.Router.Role.HoldTable(ctx)
	if err != nil {
		return none, err
	}
	defer release()
	c, err := ctl.Router.CompleteCatalog(ctx)
	if err != nil {
		return none, err
	}
	if o.All() {
		if o.Selection, err = selectFor(c, head); err == nil {
			err = checkTypes(head, ctl.groups.types)
		}
		if err != nil {
			return none, err
		}
	}
	// A refusal must come before the restore changes or holds anything.
	ctl.awaitNewestRules(ctx)
	var first ident.GroupID
	if head.Fleet != ctl.Peers.Gossip.Self().Fleet {
		if !ctl.Versions.FleetHas(feature.TimedGroupIDs) {
			return none, router.ErrVersionBehind
		}
		first = firstRestored(head.NextGroup, ctl.Clock.Now())
	}
	restore := func(add backup.Target) (view.Restored, error) {
		return backup.Restore(ctx, ctl.Exec, chain, o.Partial, o.Selection, add)
	}
	types := slices.DeleteFunc(slices.Sorted(maps.Keys(head.Groups)), func(t string) bool {
		return o.Type != "" && t != o.Type
	})
	if err := ctl.groups.Indexes.Prepare(ctx, types); err != nil {
		return none, fmt.Errorf("nothing was restored: %w", err)
	}
	check := &restoreCheck{Restores: ctl, fleet: c, head: head, options: o, keys: ctl.groups.Indexes.Rehearse(types)}
	if o.DryRun {
		return check.dryRun(ctx, restore)
	}
	var found view.Restored
	if check.keys != nil && !o.All() && o.As == "" {
		staged, err := backup.Stage(ctx, ctl.Exec, chain, o.Partial, o.Selection, check.look)
		defer staged.Close() //lint:ignore SA5001 Stage returns what must be closed also after an error
		if err == nil {
			found, err = check.duplicates(ctx)
		}
		if err != nil {
			return found, fmt.Errorf("nothing was restored: %w", err)
		}
		restore = func(add backup.Target) (view.Restored, error) { return staged.Restore(ctx, add) }
	}
	if err := ctl.clearLingering(ctx, c, head, o); err != nil {
		return none, err
	}
	if o.DropLingering {
		if c, err = ctl.Router.CompleteCatalog(ctx); err != nil {
			return none, err
		}
	}
	held, err := ctl.holdRestore(ctx, c.Machine(), head.ID, o)
	if err != nil {
		return none, err
	}
	done, err := ctl.addAll(ctx, head, restore, first, held[0].PlantsFrom != 0, o)
	done.Duplicates, done.DuplicateKeys = found.Duplicates, found.DuplicateKeys
	if err == nil {
		err = ctl.changeRestores(ctx, held, complete)
	}
	switch {
	case err == nil:
		ctl.Events.Add(view.Event{Kind: "backup_restored", Detail: fmt.Sprintf("%d groups, from backup %s of %s", done.Groups, head.ID, head.Created.Format(backup.TimeFormat))})
		done.Unindexed = ctl.awaitIndexed(ctx, held)
		return done, nil
	case !o.All() && (len(o.Names) == 1 || !ctl.addedAny(held)): // no group waits for another one, and the fleet may be in use
		ending, cancel := ctl.Exec.WithTimeout(context.WithoutCancel(ctx), rpc.AskTimeout)
		defer cancel()
		if ctl.changeRestores(ending, held, complete) == nil {
			return done, err
		}
	}
	if errors.Is(err, catalog.ErrGroupExists) && !o.All() {
		return done, fmt.Errorf("%w; the restored groups wait: remove that group and repeat the restore, or repeat it so that it keeps existing groups", err)
	}
	return done, fmt.Errorf("%w; the groups wait until the restore is repeated, or accepted as it is", err)
}

// firstState returns the state with which a group of a backup begins.
func (ctl *Restores) firstState(
	head *backup.Head, g *backup.Group, state io.Reader, o view.RestoreOptions,
) (io.Reader, error) {
	name := cmp.Or(o.As, g.Name)
	if (head.Partial || !o.All()) && o.As == "" { // a copy loses all its locks
		return rsm.AbortUndecided(state, name)
	}
	if name != g.Name && ctl.Versions.FleetHas(feature.GlobalIndexes) {
		return rsm.MarkCopy(state, g.Name)
	}
	return state, nil
}

// addedAny reports whether a restore has added a group, as far as this node knows.
func (ctl *Restores) addedAny(held []catalog.Restore) bool {
	c := ctl.Catalog.Load()
	return c == nil || slices.ContainsFunc(held, c.HasRestored)
}

// addAll adds the selected groups of a backup, and with all of them the limits and rules of balancing. Unless first is 0, their GroupIDs begin there.
// plants allows batches.
func (ctl *Restores) addAll(
	ctx context.Context, head *backup.Head, restore func(backup.Target) (view.Restored, error),
	first ident.GroupID, plants bool, o view.RestoreOptions,
) (view.Restored, error) {
	if o.All() {
		if err := ctl.groups.Indexes.RetireLagging(ctx, slices.Sorted(maps.Keys(head.Groups))); err != nil {
			return view.Restored{}, err
		}
		if err := ctl.restoreLimits(ctx, head); err != nil {
			return view.Restored{}, err
		}
		for _, name := range slices.Sorted(maps.Keys(head.Histories)) {
			if err := ctl.restoreHistory(ctx, head, name, true); err != nil {
				return view.Restored{}, err
			}
		}
	}
	if first != 0 {
		if _, err := ctl.Router.Propose(ctx, &catalog.SkipGroups{Next: first}); err != nil {
			return view.Restored{}, err
		}
	}
	a := &restoreAdder{Restores: ctl, head: head, options: o}
	a.pauses = &carriedPauses{Restores: ctl, backup: head.ID, types: make(map[string]bool)}
	read := func() (view.Restored, error) { return restore(a.add) }
	var done view.Restored
	var err error
	if plants && len(o.Names) != 1 { // a single group may inherit from one that lingers
		a.batches = &batchQueue{Restores: ctl, registering: scheduler.NewLock()}
		done, err = a.batches.run(ctx, read)
	} else {
		done, err = read()
	}
	done.Groups, done.Already = done.Groups-a.left.asAdded, done.Already-a.left.asAlready
	done.Existing = slices.Sorted(slices.Values(a.left.names))
	a.due.report(&done, head)
	return done, err
}

// leftOut has the groups that a restore leaves out, because others have their names.
type leftOut struct {
	mu                 sync.Mutex
	names              []string
	asAdded, asAlready int // how backup.Restore has counted them
}

// add records groups for which a backup.Target returns outcome, and returns that.
func (l *leftOut) add(outcome error, names ...string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.names = append(l.names, names...); outcome == nil {
		l.asAdded += len(names)
	} else {
		l.asAlready += len(names)
	}
	return outcome
}

// selectFor returns the selection with which a fleet restores all groups of a backup. A fleet that is in use can only take a backup of some
// groups, so that all other names stay in service.
func selectFor(c *router.Complete, head *backup.Head) (view.Selection, error) {
	for g := range c.EachGroup() {
		switch {
		case g.Type == globalindex.ShardType, strings.HasPrefix(g.Recovered, restoredFrom(head)), g.Phase == catalog.Loading && head.Selected == nil:
		case head.Selected != nil:
			return view.Selection(*head.Selected), nil
		case head.Partial:
			return view.Selection{}, fmt.Errorf("the fleet is in use, and the backup does not say how its groups were selected: give their prefix, type or names: %w", catalog.ErrRefused)
		default:
			return view.Selection{}, fmt.Errorf("the fleet is in use, and has group %q: select groups by prefix, type or name, or restore the backup into a fleet without groups: %w", g.Name, catalog.ErrRefused)
		}
	}
	return view.Selection{}, nil
}

// checkTypes refuses a backup with groups that the nodes cannot host.
func checkTypes(head *backup.Head, types map[string]group.Type) error {
	for _, t := range slices.Sorted(maps.Keys(head.Groups)) {
		if types[t] == nil {
			return fmt.Errorf("the backup has %d groups of type %q: restore it on nodes whose program has this type: %w", head.Groups[t], t, group.ErrUnknownType)
		}
	}
	return nil
}

func (ctl *Restores) restoreLimits(ctx context.Context, head *backup.Head) error {
	limits := make(map[string]string)
	for name, value := range head.Limits {
		if key, text, err := planner.Setting(name, value); err == nil { // a newer program may have had others
			limits[key] = text
		}
	}
	for _, r := range head.Follow {
		if rule := catalog.FollowRule(r); rule.Check() == nil {
			key, text := rule.Setting()
			limits[key] = text
		}
	}
	if len(limits) == 0 {
		return nil
	}
	_, err := ctl.Router.Propose(ctx, &catalog.SetSettings{Settings: limits})
	return err
}

// wouldLackHistory reports whether a name is free for a group whose type has no policy. A restore that is refused must not set one.
func (ctl *Restores) wouldLackHistory(name, typeName string) bool {
	c := ctl.Catalog.Load()
	if c == nil || c.History(typeName) != nil {
		return false
	}
	g, taken := c.Find(name)
	return !taken || g.Unused() || g.Lingers()
}

// restoreHistory gives a type the backup's policy if it has none here. Otherwise its objects would keep history that no scan or erase knows of.
// Only a restore of all groups brings an operator's setting.
func (ctl *Restores) restoreHistory(ctx context.Context, head *backup.Head, typeName string, all bool) error {
	h, has := head.Histories[typeName]
	if !has || ctl.groups.types[typeName] == nil || !ctl.Versions.FleetHas(feature.History) {
		return nil
	}
	c, err := ctl.Router.HistoryCatalog(ctx)
	if err != nil {
		return err
	}
	set, known := &catalog.SetHistory{Type: typeName, Policy: history.Policy{Keep: h.Keep, Limit: h.MaxBytes}}, c.History(typeName)
	if all && h.Overridden && (known == nil || !known.Overridden) {
		set.By = catalog.ByOperator
	} else if known != nil {
		return nil
	} else if own, declared := ctl.Router.Histories[typeName]; declared {
		set.Policy = own.Covering(set.Policy) // this node may be a canary. If all builds ask for less, they lower it
	}
	_, err = ctl.Router.Propose(ctx, set)
	return err
}

// restoredFrom begins Recovered of the groups that were restored from a backup.
func restoredFrom(head *backup.Head) string { return catalog.RestoredFrom(head.ID) }

// addUnused adds the groups of a backup that nobody had used, and returns the names that other groups have. If it adds none, the error is
// backup.ErrAlready.
func (ctl *Restores) addUnused(ctx context.Context, head *backup.Head, g *backup.Group) (taken []string, err error) {
	add := &catalog.AddGroups{Names: g.Unused, Type: g.Type, Replicas: g.Replicas, Config: g.Config,
		Labels: LabelsOf(&group.Placement{Require: g.Require, PreferLeader: g.PreferLeader})}
	result, err := ctl.Router.Propose(ctx, add)
	if err != nil {
		return nil, err
	}
	added, _, err := add.Result(result)
	if err != nil || added == len(g.Unused) {
		return nil, err
	}
	c, err := ctl.Router.CurrentCatalog(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range g.Unused {
		if there, ok := c.Find(name); ok && (there.Type != g.Type || !there.Unused() && !strings.HasPrefix(there.Recovered, restoredFrom(head))) {
			taken = append(taken, name)
		}
	}
	if added == 0 {
		return taken, backup.ErrAlready
	}
	return taken, nil
}

// requestFor returns the request that adds a group of a backup under a name.
func requestFor(head *backup.Head, g *backup.Group, name string, o view.RestoreOptions) AddRequest {
	r := AddRequest{Name: name, Type: g.Type, Replicas: g.Replicas, Config: g.Config, Keep: g.Kept, Keys: RefuseDuplicates}
	r.Labels = LabelsOf(&group.Placement{Require: g.Require, PreferLeader: g.PreferLeader})
	if o.All() {
		r.Keys = ReserveAll
	} else if o.AllowDuplicates {
		r.Keys = AllowDuplicates
	}
	origin := restoredFrom(head)
	if g.EffectsPaused {
		origin = catalog.RestoredFrom(catalog.WithItsPause(head.ID))
	}
	r.Recovered = fmt.Sprintf("%sof %s: it was group %s at index %d",
		origin, head.Created.Format(backup.TimeFormat), g.ID, g.Index)
	return r
}

// addFrom adds a group of a backup. If an earlier attempt has added it, the error is backup.ErrAlready.
// A single group takes the place of a group that lingers, also of one that came from the same backup and has ended since.
func (ctl *Restores) addFrom(ctx context.Context, head *backup.Head, g *backup.Group, name string, state io.Reader, o view.RestoreOptions) error {
	inherit, r := len(o.Names) == 1 && !o.KeepExisting, requestFor(head, g, name, o)
	how := r.Recovered
	if c := ctl.Catalog.Load(); g.Kept && c != nil {
		if there, ok := c.Archive(name); ok && there.Recovered == how {
			return backup.ErrAlready
		}
	}
	if c := ctl.Catalog.Load(); !g.Kept && c != nil {
		switch there, ok := c.Group(name); {
		case !ok || there.Phase != catalog.Serving || there.MayLackState:
		case inherit: // only the group's leader knows whether it has ended
		case there.Recovered == how:
			return backup.ErrAlready
		default:
			return fmt.Errorf("group %q: %w", name, catalog.ErrGroupExists)
		}
	}
	if err := ctl.makeRoom(ctx, name); err != nil {
		return err
	}
	if g.Kept {
		return ctl.addArchive(ctx, r, state)
	}
	err := ctl.groups.AddWithState(ctx, r, state)
	if errors.Is(err, catalog.ErrGroupExists) || errors.Is(err, rsm.ErrBothEnded) {
		there, e := ctl.Router.GroupNow(ctx, name)
		if e == nil && there.Recovered == how && !there.MayLackState {
			return backup.ErrAlready
		}
	}
	return err
}

// addArchive adds an archive, also if the group that has its name now was restored first. The catalog accepts a taken
// name from a group that names its owner. That owner stays, because an archive never serves.
func (ctl *Restores) addArchive(ctx context.Context, r AddRequest, state io.Reader) error {
	unread := &peeked{Reader: state}
	for {
		err := ctl.groups.addWithState(ctx, r, unread, func() error { return nil })
		if !errors.Is(err, catalog.ErrGroupExists) || unread.begun.Load() {
			return err
		}
		owner, failure := ctl.Router.GroupNow(ctx, r.Name)
		if failure != nil || owner.ID == r.Replaces {
			return err
		}
		r.Replaces = owner.ID
	}
}

// makeRoom removes a group that nobody has used yet, since it has no state to lose. Programs add their groups when they start, also in a
// fleet that is about to be restored.
func (ctl *Restores) makeRoom(ctx context.Context, name string) error {
	c := ctl.Catalog.Load()
	if c == nil {
		return rpc.ErrNobodyToAsk
	}
	if there, ok := c.Find(name); !ok || !there.Unused() {
		return nil
	}
	err := ctl.removals.removeUnused(ctx, name)
	if errors.Is(err, catalog.ErrPhaseMoved) {
		return nil // somebody has used or removed it since
	}
	return err
}
