package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

func newGroupRows(a *app) *cobra.Command {
	var f view.RowFilter
	cmd := &cobra.Command{
		Use:   "rows GROUP [TABLE]",
		Short: "List a group's tables and streams, or print a page of rows",
		Long: "rows lists the tables and streams of a group, with their indexes and consumers. If you name a TABLE,\n" +
			"it prints one page of rows or stream items in key order, and shows how to get the next page.\n\n" +
			"Your token needs the role \"state\" or \"all\".",
		Example: "  fleetctl group rows channel/7\n" +
			"  fleetctl group rows channel/7 posts --after 41\n" +
			"  fleetctl group rows channel/7 posts --index author --match ann\n" +
			"  fleetctl group rows channel/7 events --reverse --limit 10",
		Args:              arguments("GROUP", "[TABLE]"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				if f.Table = args[1]; f.Table == "" {
					return usagef("name a table, or leave it out", "TABLE is empty")
				}
			}
			if cmd.Flags().Changed("limit") && (f.Limit < 1 || f.Limit > 1000) {
				return usagef("use 1 to 1000", "--limit is %d", f.Limit)
			}
			return a.request(cmd.Context(), func(ctx context.Context, c *httpapi.Client) error {
				switch v, err := c.GroupRows(ctx, args[0], f); {
				case err != nil:
					return err
				case a.json():
					return a.printJSON(v)
				case f.Table == "":
					return a.printTables(v.Tables)
				default:
					return a.printRows(v)
				}
			})
		},
	}
	cmd.Flags().StringVar(&f.After, "after", "", "start after this key, written as in the KEY column; with --index, at the cursor that the last page printed")
	cmd.Flags().StringVar(&f.Key, "match", "", "print only the rows with this key, or whose key begins with these parts")
	cmd.Flags().StringVar(&f.Index, "index", "", "list the rows in the order of this index, and apply --match to it")
	cmd.Flags().BoolVar(&f.Reverse, "reverse", false, "list in descending key order")
	cmd.Flags().IntVar(&f.Limit, "limit", 0, "maximum number of rows, up to 1000 (default 100)")
	return cmd
}

func (a *app) printRows(v view.GroupRows) error {
	g := &grid{header: []string{"KEY", "TIME", "VALUE"}}
	var notes []string
	keys := make(map[string][]string) // by note
	for _, r := range v.Rows {
		g.add(r.Key, moment(r.Time), string(quote.JSON(r.Value)))
		if keys[r.Note] = append(keys[r.Note], r.Key); r.Note != "" && len(keys[r.Note]) == 1 {
			notes = append(notes, r.Note)
		}
	}
	err := a.printGrid(g)
	for _, note := range notes {
		fmt.Fprintln(a.errs, quote.Line(fmt.Sprintf("fleetctl: %s, from key %s: %s", plural(len(keys[note]), "row"), keys[note][0], note)))
	}
	if v.Next != "" {
		fmt.Fprintln(a.errs, quote.Line("fleetctl: there are more rows: go on with --after "+quote.Shell(v.Next)))
	}
	return err
}

// printTables lists tables and streams, and then their indexes and consumers, if there are any.
func (a *app) printTables(all []view.Table) error {
	tables := &grid{header: []string{"TABLE", "KIND", "ROWS", "BYTES", "NOTE"}}
	indexes := &grid{header: []string{"INDEX", "TABLE", "UNIQUE", "ENTRIES", "STATE", "NOTE"}}
	consumers := &grid{header: []string{"CONSUMER", "STREAM", "DONE", "LAG", "SINCE", "NOTE"}}
	for _, t := range all {
		kind := "table"
		if t.Stream {
			kind = "stream"
		}
		tables.add(t.Name, kind, t.Rows, t.Bytes, tableNote(t.Unknown, t.Failure))
		for _, x := range t.Indexes {
			indexes.add(x.Name, t.Name, yesNo(x.Unique), x.Entries, indexState(x), tableNote(x.Unknown, ""))
		}
		for _, c := range t.Consumers {
			consumers.add(c.Name, t.Name, c.Done, c.Lag, moment(c.Since), tableNote(c.Unknown, ""))
		}
	}
	return cmp.Or(a.printGrid(tables), a.printSection(indexes), a.printSection(consumers))
}

func tableNote(unknown bool, failure string) string {
	if unknown {
		return strings.TrimSuffix("not in the leader's build; "+failure, "; ")
	}
	return failure
}

func indexState(x view.Index) string {
	switch {
	case x.Duplicate != "":
		return plural(int(x.Duplicates), "duplicate") + ", the first at " + x.Duplicate
	case x.Duplicates > 0:
		return plural(int(x.Duplicates), "duplicate")
	case !x.Built:
		return "not built"
	}
	return "ready"
}
