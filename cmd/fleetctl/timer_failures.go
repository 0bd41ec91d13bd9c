package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// failureNote returns what a list says after the time of a pending timer. f may be nil.
func failureNote(f *view.TimerFailure) string {
	if f == nil {
		return ""
	}
	return fmt.Sprintf(", after %s: %s", plural(f.Count, "failure"), f.Error)
}

func failedTimersGrid(all []view.Timer) *grid {
	g := &grid{header: []string{"OPERATION", "KEY", "SINCE", "LAST ERROR"}}
	for _, t := range all {
		if t.Failure != nil {
			g.add(t.Operation, t.Key, moment(t.Failure.Since), t.Failure.Error)
		}
	}
	return g
}

func newTimerFailures(a *app) *cobra.Command {
	about := api.About{Limit: 20}
	cmd := &cobra.Command{
		Use:   "failures [GROUP]",
		Short: "List the objects whose timers keep failing",
		Long: "failures lists objects by name, each with one of its timers as an example. A FAILING timer has\n" +
			"failed at least six times in a row, and is still being retried. A FAILED timer has used up its\n" +
			"retries, and waits for fleetctl timer retry.",
		Example: "  fleetctl timer failures\n  fleetctl timer failures --type order",
		Args:    arguments("[GROUP]"), ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			if about.Limit <= 0 || about.Limit > 1000 {
				return usagef("use 1 to 1000", "--limit is %d", about.Limit)
			}
			if len(args) > 0 {
				about.Group = args[0]
			}
			return showAnswer(cmd.Context(), a, api.FailingTimers, about, a.printFailingTimers)
		},
	}
	cmd.Flags().StringVar(&about.Type, "type", "", "only objects of this type")
	cmd.Flags().StringVar(&about.After, "after", "", "continue after the object with this name")
	cmd.Flags().IntVar(&about.Limit, "limit", about.Limit, "maximum number of rows")
	return cmd
}

func (a *app) printFailingTimers(v view.FailingTimers) error {
	g := &grid{header: []string{"GROUP", "FAILING", "FAILED", "OPERATION", "KEY", "SINCE", "LAST ERROR"}}
	for _, o := range v.Objects {
		g.add(o.Group, o.Failing, o.Failed, o.Operation, o.Key, moment(o.Failure.Since), o.Failure.Error)
	}
	if v.Total > len(v.Objects) {
		fmt.Fprintf(a.errs, "in all, %d objects have %d failing and %d failed timers\n", v.Total, v.Failing, v.Failed)
	}
	if len(v.Unanswered) > 0 {
		fmt.Fprintln(a.errs, quote.Line("no answer from "+strings.Join(v.Unanswered, ", ")+": objects may be missing"))
	}
	return a.printGrid(g)
}

// selectsFailingTimers gives a command the argument and the flags of a filter.
func selectsFailingTimers(
	a *app, cmd *cobra.Command, run func(*cobra.Command, view.FailingTimerFilter) error,
) *cobra.Command {
	var f view.FailingTimerFilter
	cmd.Args, cmd.ValidArgsFunction = arguments("[GROUP]"), a.completeGroups
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			f.Group = args[0]
		}
		if len(args) > 0 && f.Group == "" {
			return usagef("name a group, or leave the argument out", "GROUP is empty")
		}
		return run(cmd, f)
	}
	cmd.Flags().StringVar(&f.Type, "type", "", "only timers of objects of this type")
	cmd.Flags().StringVar(&f.Operation, "operation", "", "only timers of this command")
	return cmd
}

// changeFailedTimers has no time limit by default, since it may visit every object.
func (a *app) changeFailedTimers(
	cmd *cobra.Command, verb, past string, f view.FailingTimerFilter,
	w *httpapi.Write[view.FailingTimerFilter, httpapi.TimersAnswer],
) error {
	var done httpapi.TimersAnswer
	err := a.long(cmd, func(ctx context.Context, c *httpapi.Client) (err error) {
		done, err = w.Call(ctx, c, "", f)
		return err
	})
	if err != nil {
		return err
	}
	return a.say(map[string]any{"done": verb, "timers": done.Timers}, "%s %s", past, plural(done.Timers, "timer"))
}

func newTimerRetry(a *app) *cobra.Command {
	return selectsFailingTimers(a, &cobra.Command{
		Use:   "retry [GROUP]",
		Short: "Run failed and failing timers again",
		Long: "retry makes failed and failing timers due at once, each with all its retries. Without arguments, it\n" +
			"covers the whole fleet. It does not wait for the timers to fire, and it is safe to repeat.",
		Example: "  fleetctl timer retry\n  fleetctl timer retry --type order --operation renew",
	}, func(cmd *cobra.Command, f view.FailingTimerFilter) error {
		return a.changeFailedTimers(cmd, "retry", "retried", f, httpapi.RetryTimers)
	})
}

func newTimerDiscard(a *app) *cobra.Command {
	var yes bool
	cmd := selectsFailingTimers(a, &cobra.Command{
		Use:   "discard [GROUP]",
		Short: "Remove failed timers",
		Long: "discard permanently removes the failed timers of GROUP, or of all objects of a --type. The objects\n" +
			"are not notified. Timers that are still being retried stay.",
		Example: "  fleetctl timer discard --type order --operation remind -y",
	}, func(cmd *cobra.Command, f view.FailingTimerFilter) error {
		if f.Group == "" && f.Type == "" {
			return usagef("add a GROUP or --type", "fleetctl timer discard needs to know which timers")
		}
		if err := a.proceed(cmd.Context(), yes, true, "The commands of these timers will never run."); err != nil {
			return err
		}
		return a.changeFailedTimers(cmd, "discard", "discarded", f, httpapi.DiscardTimers)
	})
	yesFlag(cmd, &yes)
	return cmd
}
