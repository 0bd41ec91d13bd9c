package control

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A restoreCheck looks at all selected groups of a backup before the first one is added. It changes nothing.
type restoreCheck struct {
	*Restores
	fleet   *router.Complete
	head    *backup.Head
	options view.RestoreOptions
	keys    Rehearsal       // nil if no type has a unique index
	removed map[string]bool // the groups that a dry run expects the operator to remove first
	kept    leftOut
	due     workTally
}

// look is a backup.Target.
func (k *restoreCheck) look(_ context.Context, g *backup.Group, state io.Reader) error {
	name, o := cmp.Or(k.options.As, g.Name), &k.options
	if len(g.Unused) > 0 || g.Kept {
		return nil
	}
	there, exists := k.fleet.Group(name)
	if exists && !k.removed[name] && !there.Unused() && !o.DropLingering && (!there.Lingers() || o.KeepExisting) {
		return k.kept.add(nil, name)
	}
	state, err := k.firstState(k.head, g, state, *o)
	if err != nil {
		return err
	}
	work, state, err := k.dueWorkOf(g, state)
	if err != nil {
		return err
	}
	k.due.add(work)
	k.due.countPause(g, false)
	if k.keys == nil {
		return nil
	}
	return k.keys.Add(name, g.Type, state)
}

// duplicates returns a result that has only the duplicate keys, and an error unless the restore may bring them back.
func (k *restoreCheck) duplicates(ctx context.Context) (found view.Restored, err error) {
	if k.keys == nil {
		return found, nil
	}
	found.Duplicates, found.DuplicateKeys, err = k.keys.Duplicates(ctx, k.removed)
	if err != nil || found.DuplicateKeys == 0 || k.options.AllowDuplicates || k.options.All() {
		return found, err
	}
	const shown = 3
	var texts []string
	for _, d := range found.Duplicates[:min(len(found.Duplicates), shown)] {
		text := fmt.Sprintf("the key %s of the unique global index %q ", d.Key, d.Index)
		if len(d.InBackup) > 1 {
			text += fmt.Sprintf("is in several rows of the backup, in %q", slices.Compact(slices.Clone(d.InBackup)))
		} else {
			text += fmt.Sprintf("is in %q in the backup, and now belongs to another object", d.InBackup[0])
		}
		texts = append(texts, text)
	}
	if more := found.DuplicateKeys - shown; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more, which a dry run lists", more))
	}
	own := slices.ContainsFunc(found.Duplicates, func(d view.RestoredDuplicate) bool { return len(d.InBackup) > 1 })
	return found, RefusalOfDuplicate(fmt.Errorf("%s: %w", strings.Join(texts, "; "), group.ErrDuplicate), own)
}

// dryRun reads all selected states, and returns what a restore would do after the removal of the selected groups.
func (k *restoreCheck) dryRun(
	ctx context.Context, read func(backup.Target) (view.Restored, error),
) (view.Restored, error) {
	o := k.options
	k.removed = make(map[string]bool)
	for g := range k.fleet.EachGroup() {
		selected := selects(k.head, o, g)
		if o.As != "" {
			selected = g.Name == o.As
		}
		if selected && !o.KeepExisting && g.Phase != catalog.Archived && g.Type != globalindex.ShardType && !g.Unused() &&
			(!g.Lingers() || o.DropLingering) {
			k.removed[g.Name] = true
		}
	}
	if !o.DropLingering { // so it only looks
		if err := k.clearLingering(ctx, k.fleet, k.head, o); err != nil {
			return view.Restored{}, err
		}
	}
	done, err := read(func(ctx context.Context, g *backup.Group, state io.Reader) error {
		if k.groups.types[g.Type] == nil {
			return fmt.Errorf("it is of type %q: restore it on nodes whose program has this type: %w",
				g.Type, group.ErrUnknownType)
		}
		if err := k.look(ctx, g, state); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, state) // damage may only show at the end
		return err
	})
	if err != nil {
		return view.Restored{}, err
	}
	inUse := slices.DeleteFunc(slices.Collect(maps.Keys(k.removed)), func(name string) bool {
		g, exists := k.fleet.Group(name)
		return !exists || g.Lingers()
	})
	done.Groups, done.Existing = done.Groups-k.kept.asAdded, slices.Sorted(slices.Values(append(inUse, k.kept.names...)))
	k.due.report(&done, k.head)
	found, err := k.duplicates(ctx)
	done.Duplicates, done.DuplicateKeys = found.Duplicates, found.DuplicateKeys
	return done, err
}

// selects reports whether both a restore and its backup select a group of the fleet.
func selects(head *backup.Head, o view.RestoreOptions, g *catalog.Group) bool {
	return o.Has(g.Name, g.Type) && (head.Selected == nil || view.Selection(*head.Selected).Has(g.Name, g.Type))
}
