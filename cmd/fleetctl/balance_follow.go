package main

import (
	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func newBalanceFollow(a *app) *cobra.Command {
	cmd := show(a, &cobra.Command{
		Use:   "follow",
		Short: "Show or change which groups are led near their callers",
		Long: "follow lists the rules that say which groups are led in the zone that most of their calls come from.\n" +
			"A rule stays in force until you reset it, and also covers groups that are created later. The first\n" +
			"line that matches a group counts.",
		Args: noSuchCommand,
	}, api.FollowRules, func(rules []view.FollowRule) error {
		g := &grid{header: []string{"TYPE", "PREFIX", "FOLLOW", "SET BY"}}
		for _, r := range rules {
			by := "operator"
			if r.Declared {
				by = "program"
			}
			g.add(r.Type, r.Prefix, r.Mode, by)
		}
		return a.printGrid(g)
	})
	cmd.AddCommand(
		newFollowRule(a, view.FollowOn, "Lead groups in the zone that most of their calls come from", "are led near their callers"),
		newFollowRule(a, view.FollowOff, "Lead groups wherever that balances the nodes, whatever their type asks for", "are led without regard to their callers"),
		newFollowRule(a, view.FollowReset, "Remove the rule for a type or prefix", "have no rule of their own"))
	return cmd
}

// newFollowRule returns the command that sets a rule with one mode. effect says what then holds for its groups.
func newFollowRule(a *app, mode, short, effect string) *cobra.Command {
	var yes bool
	rule := view.FollowRule{Mode: mode}
	cmd := &cobra.Command{
		Use:     mode,
		Short:   short,
		Example: "  fleetctl balance follow " + mode + " --prefix carts/",
		Args:    arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rule.Type == "" && rule.Prefix == "" {
				return usagef("add --type, --prefix or both", "no groups are selected")
			}
			groups := textIf(rule.Type != "", " of type "+rule.Type) + textIf(rule.Prefix != "", " whose names begin with "+rule.Prefix)
			if err := a.proceed(cmd.Context(), yes, false, "From now on, all groups"+groups+" "+effect+". Their leaders may move."); err != nil {
				return err
			}
			return a.change(cmd.Context(), sending(httpapi.SetFollowRule, "", rule), map[string]any{"done": "follow", "rule": rule}, "groups%s %s", groups, effect)
		},
	}
	cmd.Flags().StringVar(&rule.Type, "type", "", "select the groups of this `TYPE`")
	cmd.Flags().StringVar(&rule.Prefix, "prefix", "", "select the groups whose names begin with `PREFIX`")
	yesFlag(cmd, &yes)
	return cmd
}
