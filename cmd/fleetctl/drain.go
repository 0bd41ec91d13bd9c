package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

func newNodeDrain(a *app) *cobra.Command {
	var yes, noWait, dry bool
	var cut cutting
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all leaders and members away from a node",
		Long: "drain moves all leaders and members away from a node, and waits until they have left. If you\n" +
			"interrupt the command, the drain continues. The node gets no new members until you run undrain, even\n" +
			"if it restarts.\n\n" +
			"Use --dry-run to see what would move, what could not move, and which groups would end up in fewer\n" +
			"zones.",
		Args:              arguments("NODE"),
		ValidArgsFunction: a.completeNodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, node := cmd.Context(), args[0]
			if limit < 0 {
				return usagef("use a duration such as 10m, or 0 for none", "--wait-timeout is %s", limit)
			}
			if err := cut.check(); err != nil {
				return err
			}
			if dry {
				return a.dryDrain(ctx, node, cut.maxLines(a))
			}
			if err := a.proceed(ctx, yes, false, fmt.Sprintf("All leaders and members will leave node %s.", node)); err != nil {
				return err
			}
			nodes, _ := ask(ctx, a, api.Nodes, api.About{}) // only to count members that leave at once
			if err := a.request(ctx, sending(httpapi.Drain, node, httpapi.NothingBody{})); err != nil {
				return err
			}
			a.notePause(ctx)
			if noWait {
				return a.say(map[string]any{"done": "drain", "node": node, "waited": false}, "node %s is draining", node)
			}
			members := 0
			if i := indexOfNode(nodes, node); i >= 0 {
				members = nodes[i].Members
			}
			p, err := a.awaitDrain(ctx, node, members, limit)
			if err != nil {
				return err
			}
			return a.say(p, "node %s is drained, %d moved", node, p.Moved)
		},
	}
	yesFlag(cmd, &yes)
	cut.flags(cmd, 10)
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show what would move and what could not")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait until the node is empty")
	cmd.Flags().DurationVar(&limit, "wait-timeout", 0, "give up waiting after this long, with exit code 5 (0 = no limit)")
	return cmd
}

// notePause warns if moves are paused, since then no member leaves.
func (a *app) notePause(ctx context.Context) {
	if b, err := a.balance(ctx); err == nil && b.Pause != nil {
		fmt.Fprintln(a.errs, quote.Line("note: moves are "+pausedBy(b.Pause)+"; its members stay until fleetctl balance resume"))
	}
}

// noteNotDrained warns if an undrain named a node that was active already, since the operator probably meant another one.
func (a *app) noteNotDrained(before []view.Node, node string) {
	if i := indexOfNode(before, node); i < 0 || before[i].State != view.StateActive || before[i].Drained {
		return
	}
	var drained []string
	for _, n := range before {
		if n.Drained || n.State == view.StateDraining {
			drained = append(drained, n.Name)
		}
	}
	note := fmt.Sprintf("note: node %s was not drained", node)
	if len(drained) > 0 {
		note += "; still drained: " + strings.Join(drained, ", ")
	}
	fmt.Fprintln(a.errs, quote.Line(note))
}

// indexOfNode finds a node by its name or id, or returns -1.
func indexOfNode(nodes []view.Node, node string) int {
	return slices.IndexFunc(nodes, func(n view.Node) bool { return n.Name == node || n.ID.String() == node })
}

// blockedChecks is how many times in a row everything must be blocked before the wait ends: a node that can take the
// members may be about to join.
const blockedChecks = 10

// drainProgress adds how many members have left since fleetctl asked for the drain.
type drainProgress struct {
	view.DrainProgress
	Moved int `json:"moved"`
}

// awaitDrain waits until the drain is done, and returns its progress. The node had maxMembers before.
func (a *app) awaitDrain(ctx context.Context, node string, maxMembers int, limit time.Duration) (p drainProgress, err error) {
	failed, blocked, canceled := 0, 0, 0
	err = a.wait(ctx, limit, func() (bool, error) {
		now, err := ask(ctx, a, api.DrainProgress, api.About{Node: node})
		if httpapi.KindOf(err) == httpapi.KindNotFound {
			return false, failure(fmt.Sprintf("node %s was forgotten while it was drained", node), "see fleetctl doctor for groups that lack members", httpapi.KindUnhealthy)
		}
		if err != nil {
			if failed++; failed > failedChecks || !isTemporary(err) {
				return false, err
			}
			return false, nil
		}
		failed, maxMembers = 0, max(maxMembers, now.Members)
		p = drainProgress{now, maxMembers - now.Members}
		if p.Done {
			return true, nil
		}
		if canceled = counted(canceled, p.Canceled); canceled > blockedChecks {
			return false, failure(fmt.Sprintf("node %s is active: its drain was canceled", node), "drain it again if it must still leave", httpapi.KindUnhealthy)
		}
		a.progress(drainLine(node, &p))
		if blocked = counted(blocked, allBlocked(&now)); blocked > blockedChecks {
			return false, failure(
				fmt.Sprintf("the drain of node %s cannot end: %s still on it; blocked: %s", node, areStill(p.Members), strings.Join(p.Blocked, "; ")),
				"end what blocks them: resume moves, bring nodes back or start another one; or take the drain back with fleetctl node undrain "+quote.Operand(node), httpapi.KindUnhealthy)
		}
		return false, nil
	}, func() error {
		left := membersAndLeaders(p.Members, p.Leaders) + " are still on it"
		if p.Votes && p.Members == 0 {
			left = stillVotes
		}
		text := fmt.Sprintf("node %s is not drained after %s: %s; the drain continues", node, limit, left)
		if why := slices.Concat(p.Blocked, p.Later); len(why) > 0 {
			text += "; blocked: " + strings.Join(why, "; ")
		}
		return failure(text, "see what is blocked, or take it back with fleetctl node undrain "+quote.Operand(node), httpapi.KindUnhealthy)
	})
	return p, err
}

// allBlocked reports whether none of the remaining members can leave the node.
func allBlocked(p *view.DrainProgress) bool {
	return p.Stuck > 0 && p.Stuck >= p.Members
}

// stillVotes says what a drain waits for after all members have left.
const stillVotes = "the catalog needs its vote until others have it"

func drainLine(node string, p *drainProgress) string {
	line := fmt.Sprintf("draining %s: %s to go, %d moved", node, membersAndLeaders(p.Members, p.Leaders), p.Moved)
	switch {
	case p.Votes && p.Members == 0:
		line = fmt.Sprintf("draining %s: %d moved, %s", node, p.Moved, stillVotes)
	case len(p.Blocked) > 0:
		line += fmt.Sprintf(", %d blocked (%s)", p.Stuck, p.Blocked[0])
	case len(p.Later) > 0:
		line += ", " + p.Later[0]
	}
	return line
}

// dryDrain shows what a drain would do.
func (a *app) dryDrain(ctx context.Context, node string, maxLines int) error {
	return showAnswer(ctx, a, api.WhatIf, api.About{WhatIf: view.WhatIf{Drain: []string{node}}}, func(o view.Outcome) error {
		return a.printOutcome(&o, "drain "+node, staying(&o, node), maxLines, a.tolerance(ctx))
	})
}

// staying says which members could not leave a node, and why. It is empty if all can.
func staying(o *view.Outcome, node string) string {
	for _, n := range o.After.Nodes {
		if n.Node != node || n.Members == 0 {
			continue
		}
		text := fmt.Sprintf("%s cannot leave node %s", plural(n.Members, "member"), node)
		var why []string
		for _, p := range o.Problems {
			if p.Thing == node {
				why = append(why, p.Reason)
			}
		}
		if len(why) == 0 {
			return text + ": no other node can take them"
		}
		return text + ": " + strings.Join(why, ", ")
	}
	return ""
}
