package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

func newBackupInspect(a *app) *cobra.Command {
	var selected view.Selection
	var choice pointChoice
	cmd := &cobra.Command{
		Use:   "inspect FILE",
		Short: "List the groups in a backup",
		Long: "inspect lists the groups in a backup. It needs no running node, and no key for an encrypted backup.\n\n" +
			"The PLACE column shows where a group's state is stored: in this file, in the earlier backup that\n" +
			"this one is based on, partly in each (patch or rows), or nowhere (missing). The KEPT column marks\n" +
			"archives, which are the saved states of removed groups." + pointHelp + s3Help,
		Args: arguments("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := a.storage(cmd.Context())
			in.choice = choice
			file, err := in.fileToInspect(args[0])
			if err != nil {
				return err
			}
			f, err := in.Open(file)
			if err != nil {
				return usagef("give a backup that can be read", "%v", err)
			}
			defer f.Close()
			head, entries, err := backup.ReadList(f)
			if err != nil {
				return in.suggestOlder(backupError(fmt.Errorf("%s: %w", file, err)))
			}
			if !head.ListsAll() {
				if head, entries, err = in.listChain(file, head, entries); err != nil {
					fmt.Fprintln(a.errs, "warning: only the groups that have changed are listed: "+quote.Line(err.Error()))
				}
			}
			shown := []backup.Entry{}
			for _, some := range entries {
				for _, e := range some.Each() {
					if e.Place != backup.Hidden && selected.Has(e.Name, e.Type) {
						shown = append(shown, e)
					}
				}
			}
			if a.json() {
				return a.printJSON(map[string]any{"backup": backup.Describe(head, entries), "groups": shown})
			}
			fmt.Fprintln(a.errs, quote.Line(fmt.Sprintf("backup %s of %s, written by node %s of fleet %s", head.ID, moment(head.Created), head.Node, head.Fleet)))
			if head.Base != nil {
				fmt.Fprintf(a.errs, "based on backup %s of %s\n", quote.Line(head.Base.ID), moment(head.Base.Created))
			}
			if head.Fuzzy {
				fmt.Fprintln(a.errs, "it is a base of a continuous backup, and can be restored only together with an increment")
			}
			a.warnIfUnconfirmed(head.Verdict.Unconfirmed)
			g := &grid{header: []string{"NAME", "TYPE", "GROUP ID", "INDEX", "BYTES", "PLACE", "KEPT", "ERROR"}, spare: true}
			for _, e := range shown {
				g.add(e.Name, e.Type, e.ID, e.Index, e.Bytes, e.Place, textIf(e.Kept, "yes"), e.Error)
			}
			return a.printGrid(g)
		},
	}
	selectionFlags(cmd, &selected)
	pointFlags(cmd, &choice)
	return cmd
}

func newBackupVerify(a *app) *cobra.Command {
	var identity string
	var allPoints bool
	choice := pointChoice{checksAll: true}
	cmd := &cobra.Command{
		Use:   "verify FILE...",
		Short: "Check every byte of a backup; the exit code is 5 if it is damaged",
		Long: "verify reads a backup and any earlier backups that it is based on. It needs no running node. It\n" +
			"lists the groups whose states are damaged; the other groups can still be restored. The exit code is\n" +
			"also 5 if groups were missing when the backup was made, or if the backup is unconfirmed." + pointHelp + s3Help,
		Args: someArguments("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := a.storage(cmd.Context())
			in.choice = choice
			if err := in.decryptWith(identity); err != nil {
				return err
			}
			files, found, err := verify(in, args, view.Selection{}, func(string) {})
			if errors.Is(err, backup.ErrEncrypted) && identity == "" {
				found, err = in.verifyEncrypted(files)
			} else if err == nil {
				err = in.chainDamage()
			}
			if err != nil {
				return in.suggestOlder(err)
			}
			if a.json() {
				if err := a.printJSON(map[string]any{"files": files, "intact": found.Groups, "damaged": found.Damaged, "missing": found.Missing, "unlisted": found.Unlisted,
					"unconfirmed": append([]string{}, found.Unconfirmed...), "checked": found.checked}); err != nil {
					return err
				}
			} else {
				fmt.Fprintf(a.out, "%s can be restored from %s\n", plural(found.Groups, "group"), in.describeFiles(files))
			}
			if !found.checked && !found.Unlisted {
				fmt.Fprintln(a.errs, "warning: an older release wrote this backup, so the file does not say whether it is confirmed")
			}
			err = flaws(&found.Restored, "use another backup for them, or restore the others with --partial")
			if err == nil && len(found.Unconfirmed) > 0 {
				return failure(unconfirmed(found.Unconfirmed), "prefer another backup; this one can still be restored", httpapi.KindUnhealthy)
			}
			a.warnIfUnconfirmed(found.Unconfirmed)
			if err == nil && allPoints {
				if err := in.seriesDamage(); err != nil || a.json() {
					return err
				}
				fmt.Fprintln(a.out, "the files of all other points are intact too")
				return nil
			}
			return in.suggestOlder(err)
		},
	}
	cmd.Flags().BoolVar(&allPoints, "all-points", false,
		"also verify the checksums of all other points of a continuous backup")
	identityFlag(cmd, &identity)
	pointFlags(cmd, &choice)
	return cmd
}

// verified is what reading a backup has shown.
type verified struct {
	view.Restored
	checked bool  // see backup.Verdict
	unused  int   // of the groups
	bytes   int64 // that were read
	files   int   // that a restore needs, from the newest
}

// verify reads all states of a backup, and finds its files. It calls each with the name of each selected group, one at a time.
func verify(in *storage, given []string, selected view.Selection, each func(name string)) (files []string, found verified, err error) {
	if files, err = in.files(given); err != nil {
		return nil, found, err
	}
	all := in.join(files)
	defer all.Close()
	var mu sync.Mutex
	var read byteCount
	from := &failingReader{Reader: io.TeeReader(all, &read)}
	chain, err := backup.NewChain(from)
	if err == nil {
		found.Restored, err = backup.Restore(in.ctx, scheduler.NewScope(scheduler.System), chain, true, selected, func(_ context.Context, g *backup.Group, state io.Reader) error {
			mu.Lock()
			found.unused += len(g.Unused)
			each(g.Name)
			for _, name := range g.Unused {
				each(name)
			}
			mu.Unlock()
			_, err := io.Copy(io.Discard, state)
			return err
		})
		found.checked, found.bytes, found.files = chain.Head.Verdict.Checked, read.Load(), 1+chain.Older
	}
	if unread := from.failure.Load(); err == nil && unread != nil { // not even a part of that file can be sent to a node
		err = *unread
	}
	return files, found, backupError(err)
}

// flaws returns an error if a backup lacks something.
func flaws(found *view.Restored, remedy string) error {
	var all []string
	if len(found.Damaged) > 0 {
		all = append(all, fmt.Sprintf("the states of %s are damaged: %s", plural(len(found.Damaged), "group"), firstOf(found.Damaged, 20)))
	}
	if len(found.Missing) > 0 {
		all = append(all, fmt.Sprintf("the states of %s could not be read when the backup was made: %s", plural(len(found.Missing), "group"), firstOf(found.Missing, 20)))
	}
	if found.Unlisted {
		all = append(all, "the end of the backup is damaged or missing: it may have had more groups")
	}
	if all == nil {
		return nil
	}
	return failure(strings.Join(all, "; "), remedy, httpapi.KindUnhealthy)
}

func newBackupRestore(a *app) *cobra.Command {
	var o view.RestoreOptions
	var identity string
	choice := pointChoice{restore: &o}
	cmd := &cobra.Command{
		Use:   "restore FILE...",
		Short: "Restore a whole backup into an empty fleet, or selected groups into any fleet",
		Long: "restore adds the groups in a backup to the fleet. It verifies the whole backup first, and refuses\n" +
			"one that is damaged or lacks groups. It never replaces an existing group.\n\n" +
			"To restore into a fleet that is in use, select groups with --prefix, --type or --group. A backup\n" +
			"that was created with these flags needs no further selection.\n\n" +
			"Before you remove groups in order to restore them, run the command with --dry-run. It lists the keys\n" +
			"of unique global indexes that would block the restore.\n\n" +
			"Until the restore is complete, the restored groups accept no calls and run no timers or effects, and\n" +
			"their names are reserved. If the restore fails halfway, run it again to add the remaining groups.\n\n" +
			"The progress and the remaining time go to standard error: in one line on a terminal, and otherwise\n" +
			"in a new line every 10 seconds.\n\n" +
			"An incremental backup (see create --since) needs the backup that it is based on. Keep that file in\n" +
			"the same directory, or pass both files in any order." + pointHelp + s3Help,
		Example: "  fleetctl backup restore monday.backup\n" +
			"  fleetctl backup restore s3://backups/shop --at 2026-12-29T09:30:00Z\n" +
			"  fleetctl backup restore monday.backup --prefix acme/\n" +
			"  fleetctl backup restore monday.backup --group orders --as orders-of-monday",
		Args: someArguments("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.As != "" && len(o.Names) != 1 {
				return usagef("give --group once", "--as is the new name of one group, and --group is given %s", times(len(o.Names)))
			}
			in := a.storage(cmd.Context())
			in.choice = choice
			if err := in.decryptWith(identity); err != nil {
				return err
			}
			files, found, names, err := a.verifyForRestore(in, args, o.Selection)
			if err != nil {
				return in.suggestOlder(err)
			}
			files = files[:min(found.files, len(files))]
			if err := flaws(&found.Restored, "use another backup, or restore the others with --partial"); err != nil {
				if !o.Partial {
					return in.suggestOlder(err)
				}
				in.warnOfPartial(err, found.Groups)
			}
			a.warnIfUnconfirmed(found.Unconfirmed)
			if found.Groups == 0 && !o.All() {
				remedy := textIf(in.point != nil, "if it was removed, give an earlier time with --at; ")
				remedy += "see fleetctl backup inspect " + quote.Operand(files[0])
				return failure("the backup has no such group", remedy, httpapi.KindNotFound)
			}
			a.warnOfAbsent(o.Names, func(name string) bool { return names[name] })
			if found.Groups == 0 && in.point != nil {
				a.warn("the fleet had no groups at that point: choose an earlier one with --at")
			}
			if _, err := a.client(); err != nil { // both functions below use it
				return err
			}
			if err := a.refuseTakenNames(cmd.Context(), in, files[0], o, names); err != nil {
				return err
			}
			all := in.join(files)
			defer all.Close()
			progress := &restoreProgress{options: o, backup: found, began: time.Now()}
			upload := &failingReader{Reader: io.TeeReader(all, &progress.sent)}
			line := func() string { return progress.ask(cmd.Context(), a) }
			var done view.Restored
			refused := false
			if err := a.reporting(line, func() error {
				return a.long(cmd, func(ctx context.Context, c *httpapi.Client) (err error) {
					done, err = c.Restore(ctx, upload, o)
					if o.DryRun && !o.AllowDuplicates && httpapi.KindOf(err) == httpapi.KindRefused {
						done, err = listRefusedKeys(ctx, c, in.join(files), o, err)
						refused = err == nil
					}
					if unread := upload.failure.Load(); err != nil && unread != nil {
						return httpapi.NewError(httpapi.KindUnavailable,
							"repeat the command: it continues with the groups that are missing",
							fmt.Errorf("the backup could not be read a second time: %w", *unread))
					}
					if httpapi.KindOf(err) == httpapi.KindUnknownOutcome {
						return httpapi.NewError(httpapi.KindUnknownOutcome, "repeat the command, through any node: it continues with the groups that are missing", err)
					}
					return err
				})
			}); err != nil {
				return err
			}
			if o.DryRun && in.point != nil && (choice.at.IsZero() || choice.relative) {
				fmt.Fprintln(a.errs, "to restore this very point later, give --at "+exactTime(in.point.End))
			}
			return a.printRestored(&done, o, refused)
		},
	}
	selectionFlags(cmd, &o.Selection)
	identityFlag(cmd, &identity)
	pointFlags(cmd, &choice)
	cmd.Flags().BoolVar(&o.KeepExisting, "keep-existing", false, "skip groups that already exist in the fleet, and restore the others")
	cmd.Flags().BoolVar(&o.DropLingering, "drop-lingering", false, "first remove selected groups that have ended, with their idempotency keys and effects")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false,
		"change nothing, and check whether the restore would work once the selected groups are removed")
	cmd.Flags().BoolVar(&o.AllowDuplicates, "allow-duplicates", false,
		"also restore rows that share a key in a unique global index; fix them afterward")
	cmd.Flags().StringVar(&o.As, "as", "", "restore the group under this name; needs exactly one --group")
	cmd.Flags().BoolVar(&o.Partial, "partial", false, "restore the intact groups even if others are damaged or missing")
	cmd.Flags().BoolVar(&o.PauseEffects, "pause-effects", false, "pause the effects of the restored groups until backup resume-effects; use this for rehearsals")
	return cmd
}

// warnOfAbsent names the groups that were selected by name, and that a backup does not have.
func (a *app) warnOfAbsent(selected []string, has func(name string) bool) {
	if absent := slices.DeleteFunc(slices.Clone(selected), has); len(absent) > 0 {
		a.warn("the backup lacks %s, which no restore of it can bring back: %s",
			plural(len(absent), "selected group"), firstOf(absent, 20))
	}
}

// warnOfPartial says what a restore with --partial leaves out.
func (s *storage) warnOfPartial(flaws error, intact int) {
	s.app.warn("only %s can be restored: %v", plural(intact, "group"), flaws)
	if better, ok := errors.AsType[*httpapi.Error](s.suggestOlder(flaws)); ok && s.point != nil {
		s.app.warn("%s", better.Remedy)
	}
}

// A failingReader keeps its error, which an HTTP client would report as one of the connection.
type failingReader struct {
	io.Reader
	failure atomic.Pointer[error]
}

func (r *failingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.failure.CompareAndSwap(nil, &err)
	}
	return n, err
}

func newBackupAccept(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "accept",
		Short: "End an interrupted restore without the groups that are still missing",
		Long: "accept gives up on the missing groups of every incomplete restore, so that the groups that were\n" +
			"already restored can start serving. It also succeeds if there is no incomplete restore. To find out\n" +
			"whether there is one, run fleetctl doctor.",
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.proceed(cmd.Context(), yes, true, "The restored groups will serve, and calls can create the missing ones empty."); err != nil {
				return err
			}
			return a.change(cmd.Context(), sending(httpapi.AcceptRestore, "", httpapi.NothingBody{}),
				map[string]any{"done": "accept"}, "no group waits for a restore any more")
		},
	}
	yesFlag(cmd, &yes)
	return cmd
}

func newBackupResumeEffects(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "resume-effects",
		Short: "Resume the effects that restore --pause-effects has paused",
		Long: "resume-effects resumes all paused effects. It also succeeds if none are paused. To find out whether\n" +
			"any are, run fleetctl doctor.",
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.proceed(cmd.Context(), yes, true, "All pending effects of the restored groups will run."); err != nil {
				return err
			}
			return a.change(cmd.Context(), sending(httpapi.ResumeEffects, "", httpapi.NothingBody{}),
				map[string]any{"done": "resume-effects"}, "no effects are paused any more")
		},
	}
	yesFlag(cmd, &yes)
	return cmd
}
