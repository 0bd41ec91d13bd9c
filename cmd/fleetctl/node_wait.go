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

func newNodeWait(a *app) *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "wait NODE",
		Short: "Wait until a node is active and its members have caught up",
		Long: "wait returns when the node is active, its members have caught up, and each of its groups either has\n" +
			"a leader or can elect one on the next call. Members with damaged data must be rebuilt first. A node\n" +
			"that an operator has drained counts as active. You can also wait for a node that has not joined the\n" +
			"fleet yet.\n\n" +
			"For a rolling restart, run this for each node N:\n\n" +
			"  fleetctl node check N && restart N && fleetctl node wait N",
		Args:              arguments("NODE"),
		ValidArgsFunction: a.completeNodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("timeout") && !cmd.Flags().Changed("wait-timeout") {
				limit = a.timeout // who waits with --timeout 10s does not mean 5 minutes
			}
			if limit < 0 {
				return usagef("use a duration such as 10m, or 0 for none", "--wait-timeout is %s", limit)
			}
			d, err := a.awaitNode(cmd.Context(), args[0], limit)
			if err != nil {
				return err
			}
			return a.say(d, "node %s is %s, with %s", d.Name, d.State, plural(d.Members, "member"))
		},
	}
	cmd.Flags().DurationVar(&limit, "wait-timeout", 5*time.Minute, "give up waiting after this long, with exit code 5 (0 = no limit); if only --timeout is given, its value is used")
	return cmd
}

// awaitNode waits until the node is active, its groups have leaders and its members have caught up.
func (a *app) awaitNode(ctx context.Context, node string, limit time.Duration) (d view.NodeDetail, err error) {
	waits := ""
	err = a.wait(ctx, limit, func() (bool, error) {
		d, err = ask(ctx, a, api.NodeDetail, api.About{Node: node})
		if httpapi.KindOf(err) == httpapi.KindInvalid {
			if id, ok := a.onlyRunning(ctx, node); ok {
				d, err = ask(ctx, a, api.NodeDetail, api.About{Node: id})
			}
		}
		switch {
		case err == nil:
			waits = lacks(&d)
		case httpapi.KindOf(err) == httpapi.KindNotFound:
			waits = "the fleet does not know it"
		case isTemporary(err):
			waits = err.Error()
		default:
			return false, err
		}
		a.progress(fmt.Sprintf("waiting for node %s: %s", node, waits))
		return waits == "", nil
	}, func() error {
		return failure(fmt.Sprintf("node %s does not serve after %s: %s", node, limit, waits), "see fleetctl node show "+quote.Operand(node)+" and fleetctl doctor", httpapi.KindUnhealthy)
	})
	return d, err
}

// onlyRunning returns the ID of the one running node among several with the same name, as after a lost disk.
func (a *app) onlyRunning(ctx context.Context, name string) (id string, ok bool) {
	nodes, err := ask(ctx, a, api.Nodes, api.About{})
	nodes = slices.DeleteFunc(nodes, func(n view.Node) bool { return !n.Alive || !strings.HasPrefix(n.Name, name+"@") })
	if err != nil || len(nodes) != 1 {
		return "", false
	}
	return nodes[0].ID.String(), true
}

// lacks returns what awaitNode still waits for, or "" if nothing is missing.
func lacks(d *view.NodeDetail) string {
	switch {
	case !d.Alive && d.Reason != "" && d.State != view.StateActive:
		return "it is " + d.State + ": " + d.Reason
	case !d.Alive:
		return "it is not heard"
	case d.State != view.StateActive && (!d.Drained || d.State == view.StateDead):
		return "it is " + d.State
	}
	switch {
	case d.WithoutLeader > 0:
		return plural(d.WithoutLeader, "group") + " of its members without a leader"
	case d.Late > 0 && d.MaxLag > 0:
		return fmt.Sprintf("%s not caught up, by up to %d entries", plural(d.Late, "member"), d.MaxLag)
	case d.Late == 1 && len(d.NotReady) == 1 && d.NotReady[0].Group == "catalog": // it concerns the whole node
		return d.NotReady[0].Reason
	case d.Late > 0:
		return plural(d.Late, "member") + " not caught up"
	}
	return ""
}
