package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin"
)

func newTimerCancel(a *app) *cobra.Command {
	var f view.TimerFilter
	var yes bool
	cmd := &cobra.Command{
		Use:     "cancel GROUP OPERATION [KEY]",
		Short:   "Give up timers of a group",
		Long:    "cancel removes the timer with a key, or all timers of the operation that wait for a build. The group is not told.\nTo list timers: fleetctl group show GROUP",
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
			var n int
			if err := a.request(cmd.Context(), func(ctx context.Context, c *admin.Client) (err error) {
				n, err = c.CancelTimers(ctx, f)
				return err
			}); err != nil {
				return err
			}
			if n == 0 {
				fmt.Fprintln(a.errs, "there is no such timer: check the operation and the key with fleetctl group show")
			}
			return a.say(map[string]any{"done": "cancel", "timers": n}, "canceled %s", plural(n, "timer"))
		},
	}
	cmd.Flags().BoolVar(&f.Waiting, "waiting", false, "all timers that wait for a build")
	yesFlag(cmd, &yes)
	return cmd
}
