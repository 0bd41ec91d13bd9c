package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

func newTimerList(a *app) *cobra.Command {
	q := view.TimerQuery{Limit: 100}
	cmd := &cobra.Command{
		Use:     "ls GROUP [OPERATION]",
		Aliases: []string{"list"},
		Short:   "List the timers of a group",
		Long: "ls lists a group's pending timers, sorted by operation and key. The EVERY column is the period of a\n" +
			"recurring timer. To see which timers fire next, use fleetctl group show.",
		Example: "  fleetctl timer ls orders\n  fleetctl timer ls orders expire --limit 1000",
		Args:    arguments("GROUP", "[OPERATION]"), ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Limit <= 0 || q.Limit > 1000 {
				return usagef("use 1 to 1000", "--limit is %d", q.Limit)
			}
			if q.Group = args[0]; len(args) > 1 {
				q.Operation = args[1]
			}
			v, err := fetch(cmd.Context(), a, func(ctx context.Context, c *httpapi.Client) (view.Timers, error) { return c.Timers(ctx, q) })
			if err != nil {
				return err
			}
			if a.json() {
				return a.printJSON(v)
			}
			if v.Next != "" {
				fmt.Fprintln(a.errs, quote.Line("there are more: go on with --after "+v.Next))
			}
			if q.Failed {
				return a.printGrid(failedTimersGrid(v.Timers))
			}
			g := &grid{header: []string{"OPERATION", "KEY", "DUE", "EVERY"}}
			for _, t := range v.Timers {
				due := t.At.Format(time.RFC3339)
				if t.Waits {
					due += ", waits for a build"
				}
				g.add(t.Operation, t.Key, due+failureNote(t.Failure), t.Every)
			}
			return a.printGrid(g)
		},
	}
	cmd.Flags().IntVar(&q.Limit, "limit", q.Limit, "maximum number of rows")
	cmd.Flags().BoolVar(&q.Failed, "failed", false, "list the timers that have used up their retries instead")
	cmd.Flags().StringVar(&q.After, "after", "", "continue after this cursor, which the previous page prints")
	return cmd
}

func newTimerCancel(a *app) *cobra.Command {
	var f view.TimerFilter
	var yes bool
	cmd := &cobra.Command{
		Use:   "cancel GROUP OPERATION [KEY]",
		Short: "Cancel timers of a group",
		Long: "cancel removes the operation's timer with the given KEY. With --waiting, it removes all timers of\n" +
			"the operation that the deployed version of your application cannot run. The group is not notified.\n" +
			"To list timers, use fleetctl timer ls.",
		Example: "  fleetctl timer cancel orders expire order-17 -y\n  fleetctl timer cancel orders expire --waiting -y",
		Args:    arguments("GROUP", "OPERATION", "[KEY]"), ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.Group, f.Operation = args[0], args[1]; (len(args) > 2) == f.Waiting {
				return usagef("give either a key or --waiting", "it is not clear which timers to cancel")
			}
			if !f.Waiting {
				f.Key = args[2]
			}
			if err := a.proceed(cmd.Context(), yes, true, "The commands of these timers will never run."); err != nil {
				return err
			}
			canceled, err := write(cmd.Context(), a, httpapi.CancelTimers, f)
			if err != nil {
				return err
			}
			n := canceled.Timers
			if n == 0 {
				fmt.Fprintln(a.errs, "there is no such timer: check the operation and the key with fleetctl timer ls")
			}
			return a.say(map[string]any{"done": "cancel", "timers": n}, "canceled %s", plural(n, "timer"))
		},
	}
	cmd.Flags().BoolVar(&f.Waiting, "waiting", false, "cancel all of the operation's timers that the deployed version cannot run")
	yesFlag(cmd, &yes)
	return cmd
}
