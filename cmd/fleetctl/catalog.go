package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// catalogName confirms a recovery of the catalog.
const catalogName = "catalog"

func newCatalogRecover(a *app) *cobra.Command {
	var confirm string
	var dry, ignoreSilent, withoutCopy bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Replace the catalog after a majority of its voters is permanently lost",
		Long: "recover repairs a fleet that has permanently lost a majority of its catalog's voters. In that state,\n" +
			"no group can be added, moved or removed. The new catalog starts from the newest copy on any\n" +
			"reachable node. Groups keep serving during the recovery, and lose nothing that they have\n" +
			"acknowledged.\n\n" +
			"Recent changes to the fleet, such as a drain or a new limit, are lost if no reachable node has them.\n" +
			"If you can, bring the missing nodes back instead. Nodes that return later join the new catalog\n" +
			"automatically.\n\n" +
			"recover changes nothing and exits with code 6 if a majority of the voters is available, or if a node\n" +
			"is alive but does not report which copy it has. Use --dry-run to see what each node reports.\n\n" +
			"recover asks for confirmation. In a script, pass --confirm catalog.",
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if confirm != "" && confirm != catalogName {
				return usagef("use --confirm "+catalogName, "--confirm is %q", confirm)
			}
			if dry || confirm == "" {
				plan, err := ask(ctx, a, api.CatalogRecovery, api.About{})
				if err != nil {
					return err
				}
				if withoutCopy && strings.Contains(plan.Refused, "--without-copy") {
					plan.Refused = ""
				}
				if dry && a.json() {
					return a.printJSON(plan)
				}
				if err := a.printRecovery(&plan); err != nil || dry {
					return err
				}
				if plan.Refused != "" && !ignoreSilent && !withoutCopy {
					return failure(plan.Refused, "", httpapi.KindRefused)
				}
				what := "The catalog will be replaced by the newest copy above; changes that no listed node has are lost."
				if withoutCopy && plan.Node == "" {
					what = "The catalog will be rebuilt from the replicas; unused groups and placement labels are lost."
				}
				if err := a.proceedByName(ctx, "--confirm "+catalogName, what, catalogName); err != nil {
					return err
				}
			}
			body := httpapi.RecoverCatalogBody{Confirm: catalogName, IgnoreSilent: ignoreSilent}
			if withoutCopy {
				body.Confirm = "without-copy"
			}
			return a.change(ctx, sending(httpapi.RecoverCatalog, "", body),
				map[string]any{"done": "recover", "group": catalogName}, "the catalog is recovered; see fleetctl doctor for groups that lost their majority too")
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what each node reports and what would be done, without changing anything")
	cmd.Flags().BoolVar(&withoutCopy, "without-copy", false,
		"if no copy is left, rebuild the catalog from the replicas; unused groups and placement labels are lost")
	cmd.Flags().BoolVar(&ignoreSilent, "lose-changes-of-silent-nodes", false, "continue even if a live node does not report its copy; changes that only this node has are lost")
	cmd.Flags().StringVar(&confirm, "confirm", "", "pass the word catalog to skip the confirmation prompt")
	return cmd
}

func (a *app) printRecovery(p *view.CatalogRecovery) error {
	g := &grid{header: []string{"NODE", "CATALOG", "VOTER", "TERM", "INDEX"}}
	for _, c := range p.Copies {
		state := c.State
		if c.Node == p.Node {
			state = "newest copy"
		}
		g.add(c.Node, state, textIf(c.Voter, "yes"), c.Term, c.Index)
	}
	if err := a.printGrid(g); err != nil {
		return err
	}
	var lines []string
	if p.Refused != "" {
		lines = append(lines, "A recovery would be refused: "+p.Refused)
	} else if p.Node == "" {
		lines = append(lines, "A recovery rebuilds the catalog from the replicas on the reachable nodes.")
	} else {
		lines = append(lines, fmt.Sprintf("A recovery continues from the copy of node %s. Changes of the fleet that only unreachable nodes have are lost.", p.Node))
	}
	if n := p.WithoutMajorityCount; n > 0 {
		names := strings.Join(p.WithoutMajority[:min(n, 10, len(p.WithoutMajority))], ", ")
		if n > 10 {
			names += fmt.Sprintf(" and %d more", n-10)
		}
		lines = append(lines, fmt.Sprintf("%d groups have lost their majority too: %s. Recover them afterwards: fleetctl group recover --all", n, names))
	}
	for i := range lines {
		lines[i] = quote.Line(lines[i])
	}
	_, err := fmt.Fprintln(a.out, strings.Join(lines, "\n"))
	return err
}
