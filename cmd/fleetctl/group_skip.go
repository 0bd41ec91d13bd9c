package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin"
)

func newGroupSkip(a *app) *cobra.Command {
	var confirm string
	var at []string
	cmd := &cobra.Command{
		Use:   "skip GROUP",
		Short: "Let a group go on without a command that panics, hangs, kills the process or is unknown",
		Long: "skip is for a state machine whose members have stopped at a committed command. fleetctl doctor names its\n" +
			"position. All members go on without it, and with all other commands. If you can, deploy a fix instead:\n" +
			"then the command is applied.\n" +
			"\n" +
			"If an earlier build, or a node that is down now, has applied the command, its result is undone.\n" +
			"skip is refused (exit code 6) if a member that answers has applied it, or if most voters do not answer.\n" +
			"If a later command fails too, skip names it: repeat skip with both.\n" +
			"\n" +
			"It asks for the name of the group. In a script, use --confirm GROUP.",
		Example:           "  fleetctl group skip orders --at 17.0",
		Args:              arguments("GROUP"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, name, which := cmd.Context(), args[0], strings.Join(at, " and ")
			if len(at) == 0 {
				return usagef("add --at with the position that fleetctl doctor names, such as 17.0", "%s needs a command", cmd.CommandPath())
			}
			what := fmt.Sprintf("Group %s will never apply the command at %s; if an earlier build or a node that is down has applied it, its acknowledged result is undone.", name, which)
			if err := a.confirmRecovery(ctx, confirm, name, what); err != nil {
				return err
			}
			a.allowLargeState(cmd)
			return a.change(ctx, func(ctx context.Context, c *admin.Client) error { return c.SkipCommands(ctx, name, name, at) },
				map[string]any{"done": "skip", "group": name}, "group %s goes on without the command at %s", name, which)
		},
	}
	cmd.Flags().StringSliceVar(&at, "at", nil, "position of the command, such as 17.0; separate several by commas")
	cmd.Flags().StringVar(&confirm, "confirm", "", "name of the group, to confirm without being asked")
	return cmd
}

func newGroupRelease(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "release GROUP",
		Short: "Start a group again that nodes have set aside because it killed their processes",
		Long: "release starts the members of a group that were set aside, on all nodes that answer. If the cause is still there,\n" +
			"each of these nodes dies once more, and then sets the group aside again. A node that starts with another\n" +
			"build needs no release.",
		Args:              arguments("GROUP"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.change(cmd.Context(), func(ctx context.Context, c *admin.Client) error { return c.ReleaseGroup(ctx, args[0]) },
				map[string]any{"done": "release", "group": args[0]}, "group %s is released", args[0])
		},
	}
}
