package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// selectsEffects completes a command that works on the effects that its argument and flags select.
func selectsEffects(a *app, cmd *cobra.Command, run func(context.Context, view.EffectFilter) error) *cobra.Command {
	var f view.EffectFilter
	cmd.Args, cmd.ValidArgsFunction = arguments("[GROUP]"), a.completeGroups
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// An empty variable in a script must not select more.
		for name, value := range map[string]string{"type": f.Type, "action": f.Action, "id": f.ID} {
			if cmd.Flags().Changed(name) && value == "" {
				return usagef("give it a value, or leave it out", "--%s is empty", name)
			}
		}
		if len(args) > 0 {
			if f.Group = args[0]; f.Group == "" {
				return usagef("name a group, or leave it out", "GROUP is empty")
			}
		}
		return run(cmd.Context(), f)
	}
	cmd.Flags().StringVar(&f.Type, "type", "", "only effects of groups of this type")
	cmd.Flags().StringVar(&f.Action, "action", "", "only effects of this action")
	cmd.Flags().StringVar(&f.ID, "id", "", "only the effect with this id")
	return cmd
}

func newEffectList(a *app) *cobra.Command {
	limit := 20
	cmd := selectsEffects(a, &cobra.Command{
		Use:     "ls [GROUP]",
		Aliases: []string{"list"},
		Short:   "List the oldest pending effects, including those of ended groups",
		Long: "ls lists pending effects, as reported by the leaders of their groups. The AGE and FAILURES columns\n" +
			"start again from zero when a group's leader changes.\n\n" +
			"STATE is one of waiting (for its turn to run), running, backoff (after a failure), unreadable (the\n" +
			"deployed version cannot run it), unrecorded (its result is too large), paused or succeeded.",
		Example: "  fleetctl effect ls\n  fleetctl effect ls --type order --action notify",
	}, func(ctx context.Context, f view.EffectFilter) error {
		if limit <= 0 || limit > 1000 {
			return usagef("use 1 to 1000", "--limit is %d", limit)
		}
		return showAnswer(ctx, a, api.Effects, api.About{Group: f.Group, Type: f.Type, Action: f.Action, Effect: f.ID, Limit: limit}, func(v view.Effects) error {
			g := &grid{header: []string{"GROUP", "ACTION", "KEY", "ID", "STATE", "AGE", "FAILURES", "LAST ERROR"}}
			for _, e := range v.Oldest {
				if e.Ended {
					e.Group += " (ended)"
				}
				g.add(e.Group, e.Action, e.Key, e.ID, e.State, max(time.Since(e.Since), 0).Round(time.Second).String(), e.Failures, e.Error)
			}
			if v.Total > len(v.Oldest) {
				fmt.Fprintf(a.errs, "these are the oldest %d of %d effects\n", len(v.Oldest), v.Total)
			}
			if len(v.Unanswered) > 0 {
				fmt.Fprintln(a.errs, quote.Line("the effects on these nodes are missing, because they did not answer: "+strings.Join(v.Unanswered, ", ")))
			}
			return a.printGrid(g)
		})
	})
	cmd.Flags().IntVar(&limit, "limit", limit, "maximum number of effects")
	return cmd
}

func newEffectRetry(a *app) *cobra.Command {
	return selectsEffects(a, &cobra.Command{
		Use:     "retry [GROUP]",
		Short:   "Retry failed effects now, without waiting for their backoff",
		Example: "  fleetctl effect retry --type order --action notify",
	}, func(ctx context.Context, f view.EffectFilter) error {
		return a.changeEffects(ctx, "retry", "retried", f, httpapi.RetryEffects)
	})
}

func newEffectCancel(a *app) *cobra.Command {
	var yes bool
	cmd := selectsEffects(a, &cobra.Command{
		Use:   "cancel [GROUP]",
		Short: "Cancel pending effects, including those of ended groups",
		Long: "cancel permanently removes pending effects. An effect may have run already, and its group is not\n" +
			"notified.\n\n" +
			"Select the effects with GROUP, with --id, or with both --type and --action. Without GROUP, cancel\n" +
			"skips groups that currently have no leader.",
		Example: "  fleetctl effect cancel orders --action notify\n  fleetctl effect cancel --type order --action notify -y",
	}, func(ctx context.Context, f view.EffectFilter) error {
		if f.Group == "" && f.ID == "" && (f.Type == "" || f.Action == "") {
			return usagef("add a GROUP, an --id, or --type and --action", "fleetctl effect cancel needs to know which effects")
		}
		if err := a.proceed(ctx, yes, true, "The effects that match will never run again."); err != nil {
			return err
		}
		return a.changeEffects(ctx, "cancel", "canceled", f, httpapi.CancelEffects)
	})
	yesFlag(cmd, &yes)
	return cmd
}

func newEffectSkip(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "skip GROUP CONSUMER ITEM",
		Short: "Skip one item in a stream consumer's batch",
		Long: "skip permanently removes one item from a consumer's pending batch. The consumer then gets the\n" +
			"remaining items immediately. ITEM is the item's position or number. If an item cannot be decoded,\n" +
			"the error in fleetctl effect ls identifies it.",
		Example: "  fleetctl effect skip channel/7 export 42",
		Args:    arguments("GROUP", "CONSUMER", "ITEM"), ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			which := view.ConsumerItem{Group: args[0], Consumer: args[1], Item: args[2]}
			if p, err := group.ParsePosition(which.Item); err != nil || p.Number == 0 {
				return usagef("give a number such as 42, or a position such as 42-9f3c51d07a6be418", "ITEM is %q", which.Item)
			}
			if err := a.proceed(cmd.Context(), yes, true, "The consumer will never get this item."); err != nil {
				return err
			}
			return a.change(cmd.Context(), sending(httpapi.SkipItem, "", which),
				map[string]any{"done": "skip", "items": 1}, "skipped item %s", which.Item)
		},
	}
	yesFlag(cmd, &yes)
	return cmd
}

func (a *app) changeEffects(ctx context.Context, verb, done string, f view.EffectFilter, w *httpapi.Write[view.EffectFilter, httpapi.EffectsAnswer]) error {
	changed, err := write(ctx, a, w, f)
	if err != nil {
		return err
	}
	return a.say(map[string]any{"done": verb, "effects": changed.Effects}, "%s %s", done, plural(changed.Effects, "effect"))
}
