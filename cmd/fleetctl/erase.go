package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func newErase(a *app) *cobra.Command {
	var yes, status, history bool
	var prefix string
	cmd := &cobra.Command{
		Use:   "erase",
		Short: "Erase deleted data from the files of all nodes; the exit code is 5 if the erase is incomplete",
		Long: "erase removes the remains of deleted and overwritten data from the data directories of all nodes,\n" +
			"and returns when it has finished. The fleet keeps serving in the meantime.\n\n" +
			"It does not touch backups, archives, the raw blocks of the storage device, or data that is still in\n" +
			"use, such as the old rows in a change stream. The history of objects remains too, unless you add\n" +
			"--history. Their past can then no longer be read or rewound.\n\n" +
			"If you interrupt the command, the erase continues. A node that is down erases its files when it\n" +
			"returns.",
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			switch {
			case cmd.Flags().Changed("prefix") && (!history || prefix == ""):
				return usagef("add --history and a prefix, or leave out --prefix", "--prefix selects the objects whose history is dropped")
			case status && history:
				return usagef("choose one", "--status and --history cannot be used together")
			case status:
				return a.showErase(ctx)
			}
			whose := textIf(prefix != "", fmt.Sprintf(" with the prefix %q", prefix))
			dropping := textIf(history, "The history of all objects"+whose+" will be deleted, so their past cannot be read or rewound. ")
			if err := a.proceed(ctx, yes, true, dropping+"All nodes will rewrite their files, and delete logs that were set aside as damaged."); err != nil {
				return err
			}
			if history {
				var dropped httpapi.DroppedAnswer
				err := a.long(cmd, func(ctx context.Context, c *httpapi.Client) (err error) {
					dropped, err = httpapi.DropHistory.Call(ctx, c, "", httpapi.DropHistoryBody{Prefix: prefix})
					return err
				})
				if err != nil {
					return err
				}
				fmt.Fprintf(a.errs, "dropped the history of %s%s\n", plural(dropped.Objects, "object"), whose)
			}
			requested, err := write(ctx, a, httpapi.Erase, httpapi.NothingBody{})
			if err != nil {
				return explainNoErase(err)
			}
			return a.awaitErase(ctx, &httpapi.EraseWait{Number: requested.Number})
		},
	}
	yesFlag(cmd, &yes)
	cmd.Flags().BoolVar(&history, "history", false, "first delete the history of objects, which holds deleted data")
	cmd.Flags().StringVar(&prefix, "prefix", "", "with --history: only that of objects whose names start with this prefix")
	cmd.Flags().BoolVar(&status, "status", false, "show the progress of the last erase instead of starting a new one")
	return cmd
}

// explainNoErase replaces the error of a node that lacks the routes.
func explainNoErase(err error) error {
	if httpapi.KindOf(err) == httpapi.KindNotFound {
		return failure("the node runs a release that cannot erase", "upgrade all nodes", httpapi.KindRefused)
	}
	return err
}

func (a *app) showErase(ctx context.Context) error {
	p, err := ask(ctx, a, api.EraseProgress, api.About{})
	if err != nil {
		return explainNoErase(err)
	}
	if err := a.printErase(p); err != nil || p.Completed == p.Begun && !p.Running {
		return err
	}
	return failure("the last erase is not complete", "it goes on by itself; only a node that is blocked needs help", httpapi.KindUnhealthy)
}

func (a *app) awaitErase(ctx context.Context, wait *httpapi.EraseWait) error {
	incomplete := ""
	p, err := awaitProgress(ctx, a, api.EraseProgress, api.About{}, func(p view.Erase) (over bool) {
		nodes, members := 0, 0
		for _, n := range p.Nodes {
			if !n.Done {
				nodes, members = nodes+1, members+n.Left
			}
		}
		a.progress(fmt.Sprintf("erasing: %s and %s left", plural(nodes, "node"), plural(members, "member")))
		over, incomplete = wait.Check(p)
		return over
	})
	if err != nil {
		return err
	}
	if incomplete == "" {
		p.Nodes = nil // of a later erase
	}
	if err := a.printErase(p); err != nil || incomplete == "" {
		return err
	}
	return failure("the erase is incomplete: "+incomplete, "it goes on by itself: see fleetctl erase --status", httpapi.KindUnhealthy)
}

func (a *app) printErase(p view.Erase) error {
	if a.json() {
		return a.printJSON(p)
	}
	defer func() {
		for _, h := range p.History {
			when := cmp.Or(textIf(h.Keep == 0, "before their history was turned off"), "in the last "+span(h.Keep*5/4)+", or earlier if they are idle or their window was longer")
			a.say(nil, "history remains: objects of type %s may hold what was deleted or overwritten %s, except where fleetctl erase --history has dropped it", h.Type, when)
		}
	}()
	switch {
	case len(p.Nodes) == 0 && p.Completed == 0:
		return a.say(nil, "the fleet has not erased yet")
	case len(p.Nodes) == 0:
		return a.say(nil, "all that was deleted or overwritten before %s is erased", moment(p.ErasedBefore))
	}
	g := &grid{header: []string{"NODE", "MEMBERS LEFT", "STATE"}}
	for _, n := range p.Nodes {
		state := "erasing"
		if n.Done {
			state = "done"
		} else if n.Blocked != "" {
			state = "blocked: " + n.Blocked
		}
		g.add(n.Node, n.Left, state)
	}
	return a.printGrid(g)
}
