package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

const needsStates = "Your token needs the role \"state\" or \"all\"."

func newIndex(a *app) []*cobra.Command {
	all := []*cobra.Command{newIndexGet(a), newIndexDuplicates(a), newIndexVerify(a), newIndexRebuild(a), newIndexDrop(a), newIndexWait(a)}
	for _, cmd := range all {
		cmd.ValidArgsFunction = a.completeIndexes
	}
	return append(all, newIndexList(a))
}

func (a *app) completeIndexes(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	names := listNames(cmd, a, api.Indexes, api.About{}, func(x view.GlobalIndex) string {
		if len(args) == 0 {
			return x.Type
		}
		return textIf(len(args) == 1 && x.Type == args[0], x.Name)
	})
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" }), cobra.ShellCompDirectiveNoFileComp
}

func newIndexList(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List the global indexes with their state, size and lag"}
	return show(a, cmd, api.Indexes, func(all []view.GlobalIndex) error {
		g := &grid{header: []string{"TYPE", "INDEX", "TABLE", "UNIQUE", "STATE", "SHARDS", "ENTRIES", "BYTES", "LAG", "NOTE"}}
		for _, x := range all {
			entries, size := fmt.Sprint(x.Entries), byteSize(x.Bytes)
			if x.Entries < 0 {
				entries, size = "?", "?"
			}
			g.add(x.Type, x.Name, cmp.Or(x.Table, view.StateTable), yesNo(x.Unique), x.State, x.Shards, entries, size, textIf(!x.Unique, span(x.Lag)), indexNote(&x))
		}
		return a.printGrid(g)
	})
}

// indexNote says what an index is doing or waiting for.
func indexNote(x *view.GlobalIndex) string {
	notes := []string{
		textIf(x.Total > 0, fmt.Sprintf("%d of %s done", x.Done, plural(x.Total, "object"))),
		textIf(x.Waits != "", textIf(x.State != view.IndexInterrupted, "waits for: ")+x.Waits),
		textIf(x.Duplicates > 0, plural(x.Duplicates, "key")+" in several rows"),
		textIf(x.Entries < 0, "a shard does not answer"),
		textIf(len(x.Lacking) > 0, "not in the build of "+firstOf(x.Lacking, 5)),
		textIf(len(x.Differing) > 0, "different in the build of "+firstOf(x.Differing, 5)),
	}
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

// showIndexRows completes a command that lists rows of an index.
func showIndexRows(a *app, cmd *cobra.Command, counted string, get func(ctx context.Context, c *httpapi.Client, args []string, limit int) (view.IndexRows, error), none func(args []string) error) *cobra.Command {
	var limit int
	cmd.Flags().IntVar(&limit, "limit", 20, "maximum number of "+counted+", up to 1000")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if limit < 1 || limit > 1000 {
			return usagef("use 1 to 1000", "--limit is %d", limit)
		}
		v, err := fetch(cmd.Context(), a, func(ctx context.Context, c *httpapi.Client) (view.IndexRows, error) { return get(ctx, c, args, limit) })
		switch {
		case err != nil:
			return err
		case a.json():
			err = a.printJSON(v)
		case len(v.Rows) > 0:
			g := &grid{header: []string{"KEY", "OBJECT", "ROW", "VALUE", "NOTE"}}
			for _, r := range v.Rows {
				g.add(r.Key, r.Object, r.RowKey, string(quote.JSON(r.Value)), r.Note)
			}
			err = a.printGrid(g.withoutEmptyColumns())
		}
		if v.More {
			fmt.Fprintf(a.errs, "fleetctl: there may be more %s: raise --limit\n", counted)
		}
		if err == nil && len(v.Rows) == 0 {
			return none(args)
		}
		return err
	}
	return cmd
}

func newIndexGet(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get TYPE INDEX KEY",
		Short: "Look up a key in a global index",
		Long: "get prints the first rows that have a key, with their objects, and fails if there is none.\n" +
			"KEY is JSON, but a string or a time needs no quotes.\n\n" +
			needsStates + " With a prefix, it finds only the rows of those objects.",
		Example: "  fleetctl index get user email ann@example.com\n  fleetctl index get shop by-day '{\"Country\":\"de\",\"Day\":7}'",
		Args:    arguments("TYPE", "INDEX", "KEY"),
	}
	return showIndexRows(a, cmd, "rows", func(ctx context.Context, c *httpapi.Client, args []string, limit int) (view.IndexRows, error) {
		return c.IndexRows(ctx, args[0], args[1], args[2], limit)
	}, func([]string) error { return failure("no row has this key", "", httpapi.KindNotFound) })
}

func newIndexDuplicates(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "duplicates TYPE INDEX",
		Short: "List the rows that share a key in a unique index",
		Long: "Rows can share a key if they are older than the index, or after a forced recovery. Change or delete\n" +
			"all but one row of each key. The list has at most two rows of one object for a key.\n\n" + needsStates,
		Args: arguments("TYPE", "INDEX"),
	}
	return showIndexRows(a, cmd, "keys", func(ctx context.Context, c *httpapi.Client, args []string, limit int) (view.IndexRows, error) {
		return c.IndexDuplicates(ctx, args[0], args[1], limit)
	}, func(args []string) error {
		if a.json() {
			return nil
		}
		return a.say(nil, "%s has no duplicates", indexWords(args))
	})
}

func (a *app) firstDuplicates(ctx context.Context, x *view.GlobalIndex) (view.IndexRows, error) {
	return fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (view.IndexRows, error) {
		return c.IndexDuplicates(ctx, x.Type, x.Name, 5)
	})
}

// addDuplicates adds the first keys and their objects to the problems of indexes with duplicates, if the token may see them.
func (a *app) addDuplicates(ctx context.Context, problems []view.Problem) {
	for i := range problems {
		p := &problems[i]
		if p.Kind != view.ProblemIndexDuplicates {
			continue
		}
		all, _ := ask(ctx, a, api.Indexes, api.About{}) // without an answer, the remedy says how to get the list
		at := slices.IndexFunc(all, func(x view.GlobalIndex) bool { return x.Type+"/"+x.Name == p.Thing })
		if at < 0 {
			continue
		}
		found, _ := a.firstDuplicates(ctx, &all[at])
		var keys []string
		places := make(map[string][]string)
		for _, r := range found.Rows {
			keys, places[r.Key] = append(keys, r.Key), append(places[r.Key], r.Object+textIf(r.RowKey != "", " (row "+r.RowKey+")"))
		}
		for _, key := range slices.Compact(keys) {
			p.Reason += "; " + key + " in " + strings.Join(places[key][:min(len(places[key]), 4)], ", ") + textIf(len(places[key]) > 4, " and more")
		}
	}
}

// indexWords names the index in the arguments of a command, and indexCommand returns another command for it.
func indexWords(args []string) string { return fmt.Sprintf("index %s of type %s", args[1], args[0]) }

func indexCommand(verb string, args []string) string {
	return fmt.Sprintf("fleetctl index %s %s %s", verb, quote.Shell(args[0]), quote.Shell(args[1]))
}

func newIndexVerify(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "verify TYPE INDEX",
		Short: "Compare a global index with its rows; the exit code is 5 if they differ",
		Long: "verify reads all rows and all entries while the index is in use. It reports rows that the index\n" +
			"lacks (missing), unique keys that several rows have (duplicate), and rows that were stored with\n" +
			"other keys than the program computes now (mismatched). It also removes entries whose rows are gone,\n" +
			"which are harmless. It has no time limit unless you give --timeout.\n\n" + needsStates,
		Args: arguments("TYPE", "INDEX"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var v view.IndexCheck
			err := a.long(cmd, func(ctx context.Context, c *httpapi.Client) (err error) {
				v, err = c.VerifyIndex(ctx, args[0], args[1])
				return err
			})
			if err == nil {
				err = a.printIndexCheck(&v, args)
			}
			if err != nil || v.OK() {
				return err
			}
			remedy := "repair it with " + indexCommand("rebuild", args)
			if v.Missing+v.Mismatched == 0 {
				remedy = "change or delete all but one row of each key"
			}
			return failure(fmt.Sprintf("%s differs from its rows: %d missing, %d duplicate and %d mismatched keys", indexWords(args), v.Missing, v.Duplicates, v.Mismatched), remedy, httpapi.KindUnhealthy)
		},
	}
}

func (a *app) printIndexCheck(v *view.IndexCheck, args []string) error {
	if a.json() {
		return a.printJSON(v)
	}
	err := a.say(nil, "%schecked %s in %s; entries: %d; stale entries removed: %d%s", textIf(v.OK(), indexWords(args)+" matches its rows: "),
		plural(v.Keys, "key"), plural(v.Objects, "object"), v.Entries, v.Removed, textIf(v.Undecided > 0, "; "+plural(v.Undecided, "key")+" changed too often to be checked"))
	g := &grid{header: []string{"FAULT", "KEY", "OBJECT", "ROW"}}
	for _, f := range v.Faults {
		g.add(f.Kind, f.Key, f.Object, f.RowKey)
	}
	return cmp.Or(err, a.printSection(g))
}

func newIndexRebuild(a *app) *cobra.Command {
	var shards int
	cmd := &cobra.Command{
		Use:   "rebuild TYPE INDEX",
		Short: "Build a global index again while it is in use, or spread it over more shards",
		Long: "rebuild starts to make new shards from the rows, and returns. The old shards serve until the new\n" +
			"ones are complete. It repairs the missing and mismatched keys that verify finds.",
		Example: "  fleetctl index rebuild user email --shards 16 && fleetctl index wait user email",
		Args:    arguments("TYPE", "INDEX"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("shards") && shards < 1 {
				return usagef("use 1 or more", "--shards is %d", shards)
			}
			return a.change(cmd.Context(), sending(httpapi.RebuildIndex, args[0], httpapi.RebuildIndexBody{Index: args[1], Shards: shards}),
				map[string]any{"done": "rebuild", "type": args[0], "index": args[1]}, "%s is being rebuilt; to follow it: %s", indexWords(args), indexCommand("wait", args))
		},
	}
	cmd.Flags().IntVar(&shards, "shards", 0, "number of objects that hold the entries, up to 1024 (default: as many as now)")
	return cmd
}

func newIndexDrop(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "drop TYPE INDEX",
		Short: "Delete a unique index after a rollback to a build without it",
		Long: "A build that lacks a unique index cannot change the rows that it covers. drop deletes the index, so\n" +
			"that those writes work again. Rows can then get the same key. The command is refused while all\n" +
			"nodes declare the index.",
		Args: arguments("TYPE", "INDEX"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if err := a.proceed(ctx, yes, true, "The "+indexWords(args)+" will be deleted. Its reads will fail, and rows can get duplicate keys."); err != nil {
				return err
			}
			return a.change(ctx, sending(httpapi.DropIndex, args[0], httpapi.IndexBody{Index: args[1]}),
				map[string]any{"done": "drop", "type": args[0], "index": args[1]}, "%s is dropped", indexWords(args))
		},
	}
	yesFlag(cmd, &yes)
	return cmd
}

func newIndexWait(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "wait TYPE INDEX",
		Short: "Wait until a global index is ready and has caught up",
		Long: "wait returns when the index is built or rebuilt, and has all that was written before. It has no time\n" +
			"limit unless you give --timeout. The exit code is 5 if that limit is reached, or if the index has\n" +
			"duplicates.\n\n" + needsStates,
		Args: arguments("TYPE", "INDEX"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var limit time.Duration
			if cmd.Flags().Changed("timeout") {
				limit = a.timeout
			}
			err := a.awaitIndexReady(cmd.Context(), limit, args)
			if err == nil {
				err = a.long(cmd, func(ctx context.Context, c *httpapi.Client) error { return c.AwaitIndex(ctx, args[0], args[1]) })
			}
			if err != nil {
				return err
			}
			return a.say(map[string]any{"done": "wait", "type": args[0], "index": args[1]}, "%s is ready, and has caught up", indexWords(args))
		},
	}
}

// awaitIndexReady shows the progress of an index. It leaves the error for an unknown one to the next request.
func (a *app) awaitIndexReady(ctx context.Context, limit time.Duration, args []string) error {
	state, failed := "", 0
	return a.wait(ctx, limit, func() (bool, error) {
		all, err := ask(ctx, a, api.Indexes, api.About{})
		if failed = counted(failed, err != nil); isTemporary(err) && failed < failedChecks {
			return false, nil
		}
		i := slices.IndexFunc(all, func(x view.GlobalIndex) bool { return x.Type == args[0] && x.Name == args[1] })
		if i < 0 {
			return true, err
		}
		if all[i].State == view.IndexDuplicates { // the state is a moment old, and they may just have been fixed
			if found, err := a.firstDuplicates(ctx, &all[i]); err != nil && !isTemporary(err) {
				return true, err
			} else if len(found.Rows) > 0 {
				return true, failure(indexWords(args)+" has duplicates", "change or delete the rows that this lists: "+indexCommand("duplicates", args), httpapi.KindUnhealthy)
			}
		}
		state = strings.TrimSuffix(all[i].State+": "+indexNote(&all[i]), ": ")
		a.progress(state)
		return all[i].State == view.IndexReady, nil
	}, func() error {
		return failure(fmt.Sprintf("%s is not ready after %v: %s", indexWords(args), limit, state), "see fleetctl doctor, or wait longer", httpapi.KindUnhealthy)
	})
}
