package main

import (
	"context"
	"fmt"
	"sync"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

const recoveryRisk = "acknowledged commands may be lost, messages lost or applied again, and transactions left half done"

// missingMajority is the one case in which a recovery loses commands that were acknowledged after it.
const missingMajority = "If the missing nodes still run or return, their old replicas serve the callers that reach " +
	"them, until these nodes reach any other node. Those writes are lost too, so stop the nodes or their callers first."

func newGroupRecover(a *app) *cobra.Command {
	var confirm string
	var all bool
	cmd := &cobra.Command{
		Use:   "recover [NAME]",
		Short: "Recover a group from its remaining members after it has lost its quorum",
		Long: "recover repairs a group that has permanently lost its quorum. The group continues from the most\n" +
			"up-to-date member that can be reached, and members that return later are deleted. Acknowledged\n" +
			"commands are lost if no reachable member has them. If you can, bring the missing nodes back instead.\n\n" +
			"Missing nodes that still run, or that return, cannot know of the recovery until they reach another\n" +
			"node. Writes that they acknowledge until then are lost, so stop them or their callers first.\n\n" +
			"recover changes nothing and exits with code 6 if the group has a leader, if a majority of its\n" +
			"members is available, or if a node that may hold a member is alive but does not answer. It is safe\n" +
			"to run again. Unless you set --timeout, it waits for as long as the state takes to copy.\n\n" +
			"recover asks you to type the name of the group, or the word \"all\". In a script, pass --confirm NAME\n" +
			"or --confirm all.",
		Example: "  fleetctl group recover orders\n" +
			"  fleetctl group recover --all",
		Args:              arguments("[NAME]"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if all == (len(args) == 1) {
				return usagef("name a group, or use --all without a name", "%s needs one group or all", cmd.CommandPath())
			}
			a.allowLargeState(cmd)
			if all {
				return a.recoverGroups(ctx, confirm)
			}
			name := args[0]
			what := fmt.Sprintf("Group %s will serve from what is left of it; %s. %s", name, recoveryRisk, missingMajority)
			if err := a.confirmRecovery(ctx, confirm, name, what); err != nil {
				return err
			}
			return a.change(ctx, sending(httpapi.RecoverGroup, name, httpapi.RecoverBody{Confirm: name}),
				map[string]any{"done": "recover", "group": name}, "group %s is recovered", name)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "recover all groups that have no leader")
	cmd.Flags().StringVar(&confirm, "confirm", "", "pass the group's name, or the word all, to skip the confirmation prompt")
	return cmd
}

// confirmRecovery asks for a word, unless --confirm has it.
func (a *app) confirmRecovery(ctx context.Context, confirm, word, what string) error {
	switch confirm {
	case word:
		return nil
	case "":
		return a.proceedByName(ctx, "--confirm "+quote.Shell(word), what, word)
	}
	return usagef("use --confirm "+quote.Shell(word), "--confirm is %q instead of %q", confirm, word)
}

// recoverGroups recovers all groups that have no leader. One that is refused does not keep the others from it.
func (a *app) recoverGroups(ctx context.Context, confirm string) error {
	groups, err := a.groups(ctx, api.About{Used: true})
	if err != nil {
		return err
	}
	var names []string
	nothing := "nothing to recover: all groups have a leader"
	for i := range groups {
		if groups[i].Retired { // its successor may be on nodes that are down, and would lose the name to a recovery
			nothing = "nothing to recover: only groups that were replaced or removed have no leader; see fleetctl doctor"
		} else if groups[i].Leader == "" && !groups[i].ElectsWhenCalled {
			names = append(names, groups[i].Name)
		}
	}
	if len(names) == 0 {
		return a.say(map[string]any{"done": "recover", "groups": 0}, "%s", nothing)
	}
	what := fmt.Sprintf("%s without a leader will serve from what is left; %s. %s",
		plural(len(names), "group"), recoveryRisk, missingMajority)
	if err := a.confirmRecovery(ctx, confirm, "all", what); err != nil {
		return err
	}
	recovered, refused, err := a.recoverEach(ctx, names)
	if err != nil {
		return fmt.Errorf("%d of %d groups are recovered; run the command again for the others: %w", recovered, len(names), err)
	}
	if refused != nil {
		return fmt.Errorf("%d of %d groups are recovered; see fleetctl doctor for the others, one of which says: %w", recovered, len(names), refused)
	}
	return a.say(map[string]any{"done": "recover", "groups": recovered}, "%s recovered", plural(recovered, "group"))
}

// recoverEach recovers some groups at a time, and counts them. It returns a refusal, if there was one, and the error that stopped it.
func (a *app) recoverEach(ctx context.Context, names []string) (recovered int, refused, stopped error) {
	defer a.progress("")
	var mu sync.Mutex // guards the results and done
	var workers sync.WaitGroup
	next, done := make(chan string, len(names)), 0
	for _, name := range names {
		next <- name
	}
	close(next)
	for range 16 {
		workers.Go(func() {
			for name := range next {
				err := a.request(ctx, sending(httpapi.RecoverGroup, name, httpapi.RecoverBody{Confirm: name}))
				mu.Lock()
				switch {
				case err == nil:
					recovered++
				case httpapi.KindOf(err) == httpapi.KindRefused:
					refused = err
				case httpapi.KindOf(err) != httpapi.KindNotFound: // it has ended meanwhile
					stopped = err
				}
				done++
				a.progress(fmt.Sprintf("%d of %d groups", done, len(names)))
				stop := stopped != nil
				mu.Unlock()
				if stop {
					return
				}
			}
		})
	}
	workers.Wait()
	return recovered, refused, stopped
}
