package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

func newBalance(a *app) *cobra.Command {
	return parent("balance", "Inspect and change how groups are balanced",
		newBalanceStatus(a), newBalancePlan(a), newBalanceMoves(a), newBalanceSkew(a), newBalanceExplain(a), newBalanceWhatIf(a),
		newBalancePause(a), newBalanceResume(a), newBalanceLimits(a), newBalanceFollow(a))
}

// headline prints the line above all tables: a state and a sentence.
func (a *app) headline(state, sentence string) error {
	between := "\t"
	if a.outTerminal {
		between = ": "
		if state != "" {
			state = a.paint(state)
		}
	}
	_, err := fmt.Fprintf(a.out, "%s%s%s\n", state, between, quote.Line(sentence))
	return err
}

func newBalanceStatus(a *app) *cobra.Command {
	var w watching
	var wait bool
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether every group is where it should be, and if not, why",
		Long: "status shows the state of balancing: balanced, moving, waiting, paused, held (too many nodes are\n" +
			"down at once), stuck (no move would help) or unknown (no node answers). If nothing is moving, it\n" +
			"explains why.\n\n" +
			"The TO CHANGE table counts the groups that are waiting for a change, by cause. A group that is\n" +
			"already moving appears there too if it will need another change afterwards. The line \"left\" counts\n" +
			"each group only once.",
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case wait && w.on:
				return usagef("choose one", "--wait and --watch cannot be used together")
			case limit < 0:
				return usagef("use a duration such as 10m, or 0 for none", "--wait-timeout is %s", limit)
			case limit > 0 && !wait:
				return usagef("add --wait", "--wait-timeout needs --wait")
			}
			if !wait {
				return w.run(cmd.Context(), a, func(ctx context.Context) error { return showAnswer(ctx, a, api.Balance, api.About{}, a.printBalance) })
			}
			b, err := a.awaitBalance(cmd.Context(), limit)
			if err != nil {
				return err
			}
			return a.printBalance(b)
		},
	}
	w.flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the fleet is balanced; the exit code is 5 if no move would help")
	cmd.Flags().DurationVar(&limit, "wait-timeout", 0, "give up waiting after this long, with exit code 5 (0 = no limit)")
	return cmd
}

func (a *app) balance(ctx context.Context) (view.Balance, error) {
	return ask(ctx, a, api.Balance, api.About{})
}

// causes describes the causes of changes, the most urgent first.
var causes = map[string]string{
	"create":  "new groups get members",
	"repair":  "members are missing or on nodes that are gone",
	"damaged": "the data of members is damaged",
	"drain":   "members are on nodes that are being drained",
	"resize":  "groups should have more or fewer members",
	"labels":  "members are on nodes without the labels that their groups need",
	"spread":  "groups are in fewer zones than possible",
	"balance": "nodes have too many members or too few",
	"copyset": "nodes share groups with too many others",
	"lead":    "another member should lead",
}

// printBalanceState prints the state of balancing above a list of so many lines, if the output is a terminal. It
// reports whether the list should follow.
func (a *app) printBalanceState(ctx context.Context, lines int) (bool, error) {
	if !a.outTerminal {
		return true, nil
	}
	b, err := a.balance(ctx)
	if err == nil {
		err = a.headline(b.State, b.Why)
	}
	if err != nil || lines == 0 {
		return false, err
	}
	_, err = fmt.Fprintln(a.out)
	return err == nil, err
}

func (a *app) printBalance(b view.Balance) error {
	if a.json() {
		return a.printJSON(b)
	}
	a.headline(b.State, b.Why)
	if b.State == view.BalanceUnknown { // the rest is unknown, not zero
		return a.printProblems(b.Problems)
	}
	fmt.Fprintln(a.out)
	facts := &grid{header: []string{"FACT", "VALUE"}}
	if p := b.Pause; p != nil {
		facts.add("paused by", p.By)
		facts.add("paused since", moment(p.Since))
		facts.add("paused for", p.Reason)
	}
	if b.SafetyHold != "" {
		facts.add("safety hold", b.SafetyHold)
	}
	facts.add("moving", fmt.Sprintf("%d of at most %d", b.Moving, b.MoveLimit))
	if b.Leading > 0 {
		facts.add("changing their leader", b.Leading)
	}
	facts.add("left", b.Left)
	done := fmt.Sprint(b.Done)
	if b.DoneIn > 0 {
		done += " in the last " + span(b.DoneIn)
	}
	facts.add("done", done)
	facts.add("rate", fmt.Sprintf("%.1f a minute", b.PerMinute))
	if b.ETA > 0 {
		facts.add("time left", "about "+span(b.ETA))
	}
	held := func(hold string) bool {
		return slices.ContainsFunc(b.Holds, func(h view.BalanceHold) bool { return h.Hold == hold })
	}
	if held("stabilizing") {
		facts.add("nodes count as stable at", moment(b.StableFrom))
	}
	if held("cooldown") || len(b.Queue) == 0 && !b.CooldownUntil.IsZero() {
		facts.add("first cooldown ends at", moment(b.CooldownUntil))
	}
	addExposure(facts, b.Exposure)
	facts.add("planner", b.Planner)
	facts.add("decided", moment(b.At))
	a.printGrid(facts)
	queue := &grid{header: []string{"TO CHANGE", "GROUPS", "BECAUSE"}}
	for _, q := range b.Queue {
		queue.add(q.Cause, q.Groups, causes[q.Cause])
	}
	a.printSection(queue)
	holds := &grid{header: []string{"HELD", "GROUPS", "BECAUSE"}}
	for _, h := range b.Holds {
		holds.add(h.Hold, h.Groups, h.Means)
	}
	a.printSection(holds)
	return a.printProblems(b.Problems)
}
