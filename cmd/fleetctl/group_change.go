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

// noteSpread warns on stderr if there are too few nodes or zones for the members of a new group.
func (a *app) noteSpread(ctx context.Context, replicas int) {
	if replicas < 2 {
		return
	}
	nodes, err := ask(ctx, a, api.Nodes, api.About{})
	if err != nil {
		return
	}
	active, zones := 0, make(map[string]bool)
	for _, n := range nodes {
		if n.State == view.StateActive && n.Alive {
			active++
			zones[n.Zone] = true
		}
	}
	switch {
	case active < replicas:
		fmt.Fprintf(a.errs, "note: %d replicas are wanted and %s active: it gets the other members when nodes for them are activated\n", replicas, isOrAre(active, "node"))
	case len(zones) < replicas && len(zones) == 1:
		fmt.Fprintf(a.errs, "note: all active nodes are in one zone: whatever takes the zone takes the group; start nodes in %d zones\n", replicas)
	case len(zones) < replicas:
		may := "some share one; the loss of any one zone leaves it a majority"
		if maxInZone := (replicas + len(zones) - 1) / len(zones); replicas-maxInZone <= replicas/2 {
			may = "the loss of one zone may take a majority of them"
		}
		fmt.Fprintf(a.errs, "note: %d replicas are in %d zones: %s; start nodes in %d zones\n", replicas, len(zones), may, replicas)
	}
}

func newGroupAdd(a *app) *cobra.Command {
	var yes, restore, allowDuplicates bool
	var typeName, from string
	var replicas int
	var on placing
	cmd := &cobra.Command{
		Use:   "add NAME --type TYPE",
		Short: "Add a group and wait until it has a leader, or add many groups at once",
		Example: "  fleetctl group add orders --type counter --replicas 3\n" +
			"  seq -f 'tenant/%.0f' 1000000 | fleetctl group add --from - --type kv",
		Args: arguments("[NAME]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 0) == (from == "") || from != "" && restore {
				return usagef("name one group, or give --from with a file of names", "%s needs one group or many", cmd.CommandPath())
			}
			ctx := cmd.Context()
			if typeName == "" && !restore {
				return usagef("add --type, such as --type counter", "the type of the group is missing")
			}
			if allowDuplicates && !restore {
				return usagef("add --restore", "--allow-duplicates is only for an archive")
			}
			if replicas < 1 {
				return usagef("use 1 or more, usually 3", "--replicas is %d", replicas)
			}
			if restore {
				a.allowLargeState(cmd)
			}
			if restore && !cmd.Flags().Changed("replicas") {
				replicas = 0 // as many as it had
			}
			p, err := on.read()
			if err != nil {
				return err
			}
			if from != "" {
				return a.addGroups(ctx, from, typeName, replicas, p, yes)
			}
			name := args[0]
			what := fmt.Sprintf("Group %s of type %s with %d replicas will be added.", name, typeName, replicas)
			if restore {
				what = fmt.Sprintf("Group %s will be added with the state that was kept of it.", name)
			}
			if err := a.proceed(ctx, yes, false, what); err != nil {
				return err
			}
			body := httpapi.AddBody{
				Type: typeName, Replicas: replicas, Restore: restore, AllowDuplicates: allowDuplicates, Placement: p,
			}
			if err := a.request(ctx, sending(httpapi.AddGroup, name, body)); err != nil {
				return err
			}
			if err := a.say(map[string]any{"done": "add", "group": name}, "group %s is added", name); err != nil {
				return err
			}
			a.noteSpread(ctx, replicas)
			return nil
		},
	}
	yesFlag(cmd, &yes)
	cmd.Flags().StringVar(&typeName, "type", "", "type of the group, such as counter or kv")
	cmd.Flags().IntVar(&replicas, "replicas", 3, "number of members; with --restore, the default is the number that the group had")
	on.flags(cmd)
	cmd.Flags().StringVar(&from, "from", "", "add the groups named in this file, one per line (- for stdin); they get members on first use, and existing groups are skipped")
	cmd.Flags().BoolVar(&restore, "restore", false, "start from the archive that group rm --keep created; this uses up the archive")
	cmd.Flags().BoolVar(&allowDuplicates, "allow-duplicates", false,
		"with --restore, also restore rows that share a key in a unique global index; fix them afterward")
	return cmd
}

func newGroupRemove(a *app) *cobra.Command {
	var yes, keep, force bool
	cmd := &cobra.Command{
		Use:     "rm NAME",
		Aliases: []string{"remove"},
		Short:   "Remove a group and its data",
		Long: "rm removes a group and its data. If the group has already ended itself, and no new group has taken\n" +
			"its name, the command cancels the ended group's pending effects.",
		Args:              arguments("NAME"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, name := cmd.Context(), args[0]
			var replaces string
			if keep {
				var err error
				if replaces, err = a.archiveAtRisk(ctx, name); err != nil {
					return err
				}
			}
			if yes && replaces != "" {
				fmt.Fprintln(a.errs, quote.Line(replaces))
			}
			if force {
				fmt.Fprintln(a.errs, "warning: messages that the group cannot deliver now are lost, and transactions that it has decided may stay half done")
			}
			if !yes {
				what := fmt.Sprintf("Group %s will be removed with all its data, also its keys, timers and pending effects.", name)
				if keep {
					what = strings.TrimSpace(fmt.Sprintf("Group %s will be removed; its last state is kept. %s", name, replaces))
				}
				if err := a.proceedByName(ctx, "-y", what, name); err != nil {
					return err
				}
			}
			if err := a.request(ctx, sending(httpapi.RemoveGroup, name, httpapi.RemoveBody{Keep: keep, Force: force})); err != nil {
				return err
			}
			done := map[string]any{"done": "rm", "group": name}
			if keep {
				return a.say(done, "group %s is removed; its last state is kept: fleetctl archive ls", name)
			}
			return a.say(done, "group %s is removed", name)
		},
	}
	yesFlag(cmd, &yes)
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the last state as an archive, for group add --restore")
	cmd.Flags().BoolVar(&force, "force", false, "remove the group even if its messages or transaction decisions cannot be delivered; they are lost")
	return cmd
}

// archiveAtRisk returns a sentence about the archive that keeping a group would replace, or "" if there is none.
func (a *app) archiveAtRisk(ctx context.Context, name string) (string, error) {
	archives, err := ask(ctx, a, api.Archives, api.About{})
	for _, v := range archives {
		if v.Name == name {
			return fmt.Sprintf("This replaces the state that was kept of group %s on %s (group id %s), which is then lost.", name, moment(v.Removed), v.GroupID), nil
		}
	}
	return "", err
}

func newGroupTransfer(a *app) *cobra.Command {
	var yes bool
	var to string
	cmd := &cobra.Command{
		Use:               "transfer NAME --to NODE",
		Short:             "Move the leadership of a group to another node",
		Args:              arguments("NAME"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, name := cmd.Context(), args[0]
			if to == "" {
				return usagef("add --to with the name or id of a node", "node that should lead is missing")
			}
			if err := a.proceed(ctx, yes, false, fmt.Sprintf("The leader of group %s will move to node %s.", name, to)); err != nil {
				return err
			}
			return a.change(ctx, sending(httpapi.TransferLeader, name, httpapi.TransferBody{To: to}),
				map[string]any{"done": "transfer", "group": name, "to": to}, "group %s is led by node %s", name, to)
		},
	}
	yesFlag(cmd, &yes)
	cmd.Flags().StringVar(&to, "to", "", "node that should become the leader")
	_ = cmd.RegisterFlagCompletionFunc("to", a.completeNodes)
	return cmd
}
