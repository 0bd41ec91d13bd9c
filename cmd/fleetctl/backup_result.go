package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// listRefusedKeys repeats a refused dry run with duplicates allowed, because an error names only the first few. It
// returns the refusal if that had another cause.
func listRefusedKeys(
	ctx context.Context, c *httpapi.Client, files io.ReadCloser, o view.RestoreOptions, refusal error,
) (view.Restored, error) {
	defer files.Close()
	o.AllowDuplicates = true
	found, err := c.Restore(ctx, files, o)
	if err != nil || found.DuplicateKeys == 0 {
		return view.Restored{}, refusal
	}
	return found, nil
}

// printRestored shows the result of a restore or of its dry run. refused says that the duplicates would block the
// restore.
func (a *app) printRestored(done *view.Restored, o view.RestoreOptions, refused bool) error {
	if done.Unindexed != "" {
		a.warn("global indexes may still lack restored rows (%s): see fleetctl index ls", inWords(done.Unindexed))
	}
	if done.DuplicateKeys > 0 && !o.DryRun {
		a.warn("lookups of %s fail until you change or delete the extra rows: see fleetctl index duplicates",
			plural(done.DuplicateKeys, "duplicate key"))
	}
	if done.Groups == 0 && done.Already > 0 && !o.DryRun {
		a.warn("all groups were restored from this backup before, and keep their present states: " +
			"to take them back again, remove them first")
	}
	var refusal error
	if refused {
		refusal = failure("the restore would be refused because of "+plural(done.DuplicateKeys, "duplicate key"),
			"free the keys that objects in the fleet have, or restore with --allow-duplicates and then fix the rows",
			httpapi.KindRefused)
	}
	if a.json() {
		if err := a.printJSON(done); err != nil {
			return err
		}
		return refusal
	}
	if err := a.printRestoredDuplicates(done); err != nil {
		return err
	}
	if refusal != nil {
		return refusal
	}
	_, err := fmt.Fprintln(a.out, describeRestored(done, o))
	return err
}

func (a *app) printRestoredDuplicates(done *view.Restored) error {
	if len(done.Duplicates) == 0 {
		return nil
	}
	g := &grid{header: []string{"TYPE", "INDEX", "DUPLICATE KEY", "IN THE BACKUP", "IN THE FLEET"}}
	for _, d := range done.Duplicates {
		g.add(d.Type, d.Index, d.Key, strings.Join(d.InBackup, ", "), strings.Join(d.InFleet, ", "))
	}
	return a.printGrid(g)
}

func describeRestored(done *view.Restored, o view.RestoreOptions) string {
	text := plural(done.Groups, "group") + textIf(o.DryRun, " can be") + " restored"
	if done.Already > 0 {
		text += fmt.Sprintf(", and %d before", done.Already)
	}
	if len(done.Existing) > 0 {
		format := "; %s left as the fleet has them: %s"
		if !o.KeepExisting {
			format = " after you remove %s: %s"
		}
		text += fmt.Sprintf(format, plural(len(done.Existing), "group"), quote.Line(firstOf(done.Existing, 20)))
	}
	text += textIf(o.PauseEffects && !o.DryRun, "; their effects are paused until fleetctl backup resume-effects")
	if done.StillPaused > 0 && !o.PauseEffects {
		text += "; the effects of " + plural(done.StillPaused, "group") +
			" were paused before, and stay paused until fleetctl backup resume-effects"
	}
	if done.OverdueTimers+done.PendingEffects == 0 {
		return text
	}
	will := "will"
	if o.DryRun {
		will = "would"
	}
	when := textIf(done.StillPaused > 0, " unless paused")
	if o.PauseEffects {
		when = " after the pause"
	}
	return fmt.Sprintf("%s\n%s %s fire at once, and %s %s run%s", text, plural(done.OverdueTimers, "overdue timer"), will,
		plural(done.PendingEffects, "pending effect"), will, when)
}
