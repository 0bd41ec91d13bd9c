package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

func newNodeCheck(a *app) *cobra.Command {
	var allowOutage bool
	cmd := &cobra.Command{
		Use:   "check NODE",
		Short: "Check whether a node can be stopped safely; the exit code is 5 if not",
		Long: "check lists the groups, including the catalog, that would lose their quorum if you stopped the node\n" +
			"now. It also lists groups that only the application version on this node can serve, and\n" +
			"certificates that would keep the node from reconnecting. The result depends on which nodes and\n" +
			"links work at this moment.\n\n" +
			"Once one node runs an application version that interrupts a global index, check fails for the\n" +
			"nodes that the deploy has not reached. To finish such a deploy, pass --allow-index-outage.",
		Args:              arguments("NODE"),
		ValidArgsFunction: a.completeNodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := ask(cmd.Context(), a, api.Check, api.About{Node: args[0]})
			if err != nil {
				return err
			}
			if allowOutage {
				c.Problems = slices.DeleteFunc(c.Problems, func(p view.Problem) bool {
					return p.Kind == view.ProblemIndexInterrupted
				})
				c.Critical = c.AtRisk > 0 || len(c.Problems) > 0
			}
			err = a.printCheck(&c)
			if len(c.Problems) > 0 && c.Problems[0].Kind == view.ProblemIsolated {
				err = failure(c.Problems[0].Reason, c.Problems[0].Remedy, httpapi.KindUnhealthy)
			} else if len(c.Problems) > 0 && c.Problems[0].Kind == view.ProblemIndexInterrupted {
				err = failure(c.Problems[0].Reason, c.Problems[0].Remedy+". To go on anyway, pass --allow-index-outage",
					httpapi.KindUnhealthy)
			} else if len(c.Problems) > 0 {
				err = failure(fmt.Sprintf("node %s could not reconnect after a restart: %s", c.Node, c.Problems[0].Reason), c.Problems[0].Remedy, httpapi.KindUnhealthy)
			} else if c.Critical {
				err = failure(fmt.Sprintf("%s would lose their quorum without node %s, or the last build that serves them", plural(c.AtRisk, "group"), c.Node),
					"bring back or repair what is missing, or move them away: fleetctl node drain "+quote.Operand(c.Node), httpapi.KindUnhealthy)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&allowOutage, "allow-index-outage", false, "pass even if the deploy interrupts a global index")
	return cmd
}

func (a *app) printCheck(c *view.NodeCheck) error {
	if a.json() {
		return a.printJSON(c)
	}
	facts := &grid{header: []string{"FACT", "VALUE"}}
	facts.add("node", c.Node)
	facts.add("critical", yesNo(c.Critical))
	facts.add("groups at risk", c.AtRisk)
	facts.add("without quorum already", c.WithoutQuorum)
	facts.add("leaders", c.Leaders)
	if c.Unchecked > 0 {
		facts.add("objects not checked against other builds", c.Unchecked)
	}
	if err := a.printGrid(facts); err != nil || len(c.Groups) == 0 {
		return err
	}
	g := &grid{header: []string{"GROUP", "REASON"}}
	for _, r := range c.Groups {
		g.add(r.Group, r.Reason)
	}
	a.printSection(g)
	if more := c.AtRisk - len(c.Groups); more > 0 {
		fmt.Fprintf(a.errs, "and %s more\n", plural(more, "group"))
	}
	return nil
}

func newNodeForget(a *app) *cobra.Command {
	var yes, force bool
	cmd := &cobra.Command{
		Use:   "forget NODE",
		Short: "Remove a node that will not return, and replace its members",
		Long: "forget tells the fleet that a node will not return. The fleet replaces its members on other nodes,\n" +
			"and then removes it from the list of nodes. Data that only this node had is lost. If the node is\n" +
			"still alive, forget exits with code 6 unless you pass --force.",
		Args:              arguments("NODE"),
		ValidArgsFunction: a.completeNodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, node := cmd.Context(), args[0]
			if err := a.proceed(ctx, yes, true, fmt.Sprintf("Node %s will be forgotten, and what only it has is lost.", node)); err != nil {
				return err
			}
			if err := a.request(ctx, sending(httpapi.Forget, node, httpapi.ForgetBody{Force: force})); err != nil {
				return err
			}
			return a.say(map[string]any{"done": "forget", "node": node}, "%s", a.forgotten(ctx, node))
		},
	}
	yesFlag(cmd, &yes)
	cmd.Flags().BoolVar(&force, "force", false, "forget the node even if it is alive; it leaves the list at once, but rejoins if it is still running")
	return cmd
}

// forgotten describes the progress: a node stays on the list until its members are replaced.
func (a *app) forgotten(ctx context.Context, node string) string {
	p, err := ask(ctx, a, api.DrainProgress, api.About{Node: node})
	switch {
	case httpapi.KindOf(err) == httpapi.KindNotFound:
		return fmt.Sprintf("node %s is forgotten", node)
	case err != nil || p.Members == 0: // the asked node may not know the change yet
		return fmt.Sprintf("node %s is given up, and leaves the list with its last member", node)
	case p.Stuck > 0:
		return fmt.Sprintf("node %s is given up, but %d of its %s cannot be replaced as things are:\n  %s",
			node, p.Stuck, plural(p.Members, "member"), strings.Join(p.Blocked, "\n  "))
	}
	return fmt.Sprintf("node %s is given up: the fleet is replacing its %s, and then drops it from the list",
		node, plural(p.Members, "member"))
}

func newNodeList(a *app) *cobra.Command {
	return show(a, &cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List the nodes"}, api.Nodes, a.printNodes)
}

// printNodes prints the nodes. A terminal shows no IDs, since the names are unique, and no reasons of healthy nodes. It shows the
// builds while they differ.
func (a *app) printNodes(nodes []view.Node) error {
	g := &grid{header: []string{"NAME", "ID", "ZONE", "STATE", "ALIVE", "MEMBERS", "LEADERS", "ADDR", "REASON"}}
	mixed := a.outTerminal && slices.ContainsFunc(nodes, func(n view.Node) bool { return n.Build != nodes[0].Build })
	if mixed {
		g.header = append(g.header, "BUILD")
	}
	for _, n := range nodes {
		id, reason := n.ID.String(), n.Reason
		if a.outTerminal {
			if id = ""; n.State == view.StateActive && n.Alive { // such as "undrained by an operator", days ago
				reason = ""
			}
		}
		row := []any{n.Name, id, n.Zone, n.State, yesNo(n.Alive), n.Members, n.Leaders, n.Addr, reason, n.Build}
		g.add(row[:len(g.header)]...)
	}
	return a.printGrid(g)
}

func newNodeShow(a *app) *cobra.Command {
	return show(a, &cobra.Command{
		Use:   "show NODE",
		Short: "Show a node, its problems, and its members that are not ready",
		Long: "show describes a node and its problems. It lists only those of the node's groups that have no\n" +
			"leader, or whose member on this node has not caught up. To list all of them, use fleetctl group ls\n" +
			"--node NODE.",
	}, api.NodeDetail, a.printNode)
}

func (a *app) printNode(d view.NodeDetail) error {
	facts := &grid{header: []string{"FACT", "VALUE"}}
	facts.add("name", d.Name)
	facts.add("id", d.ID)
	facts.add("zone", d.Zone)
	facts.add("state", d.State)
	if d.Drained {
		facts.add("drained", "by an operator, until fleetctl node undrain")
	}
	facts.add("since", moment(d.Since))
	facts.add("reason", d.Reason)
	facts.add("alive", yesNo(d.Alive))
	facts.add("members", d.Members)
	facts.add("leaders", d.Leaders)
	facts.add("without leader", d.WithoutLeader)
	facts.add("not caught up", d.Late)
	facts.add("weight", d.Weight)
	facts.add("addr", d.Addr)
	facts.add("admin", d.Admin)
	for _, key := range slices.Sorted(maps.Keys(d.Labels)) {
		facts.add("label "+key, d.Labels[key])
	}
	if d.Build != "" {
		facts.add("build", d.Build)
	}
	for _, t := range d.Types {
		facts.add("type "+t.Name, describeType(t))
	}
	a.printGrid(facts)
	if len(d.NotReady) > 0 {
		g := &grid{header: []string{"NOT READY", "REASON"}}
		for _, m := range d.NotReady {
			g.add(m.Group, m.Reason)
		}
		a.printSection(g)
		if more := d.WithoutLeader + d.Late - len(d.NotReady); more > 0 {
			fmt.Fprintf(a.errs, "and %d more\n", more)
		}
	}
	return a.printProblems(d.Problems)
}

// describeType says what the build of a node knows of a type.
func describeType(t view.NodeType) string {
	var parts []string
	if t.Behavior > 0 {
		parts = append(parts, fmt.Sprintf("behavior %d", t.Behavior))
	}
	if len(t.Commands) > 0 {
		parts = append(parts, "commands "+strings.Join(t.Commands, ", "))
	}
	if len(t.Queries) > 0 {
		parts = append(parts, "queries "+strings.Join(t.Queries, ", "))
	}
	if len(parts) == 0 {
		return "no operations are published"
	}
	return strings.Join(parts, "; ")
}

func newNodeUndrain(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:               "undrain NODE",
		Short:             "Return a drained node to service",
		Args:              arguments("NODE"),
		ValidArgsFunction: a.completeNodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, node := cmd.Context(), args[0]
			if err := a.proceed(ctx, yes, false, fmt.Sprintf("Node %s will get leaders and members again.", node)); err != nil {
				return err
			}
			before, _ := ask(ctx, a, api.Nodes, api.About{}) // only for the note
			if err := a.request(ctx, sending(httpapi.Undrain, node, httpapi.NothingBody{})); err != nil {
				return err
			}
			a.noteNotDrained(before, node)
			return a.say(map[string]any{"done": "undrain", "node": node}, "node %s is active", node)
		},
	}
	yesFlag(cmd, &yes)
	return cmd
}
