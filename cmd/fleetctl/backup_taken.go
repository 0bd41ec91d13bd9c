package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// maxTakenChecks is how many groups are asked where their state came from. In a restore that is repeated, there may be very many.
const maxTakenChecks = 100

// refuseTakenNames returns an error if the fleet has groups with some of the names that a restore of selected groups would add. The node
// finds such a group only when its turn comes, and by then others are restored and wait. So what cannot be found out here is left to the node.
func (a *app) refuseTakenNames(ctx context.Context, in *storage, file string, o view.RestoreOptions, names map[string]bool) error {
	if o.KeepExisting || o.DryRun || len(names) < 2 {
		return nil
	}
	head, err := backup.ReadHead(in, file)
	if err != nil {
		return backupError(err)
	}
	if o.All() && head.Selected != nil {
		o.Selection = view.Selection(*head.Selected)
	}
	if o.All() {
		return nil
	}
	var taken []string
	const page = 500
	for after, checks := "", 0; checks < maxTakenChecks; {
		// Unlike the list of groups, the list of names knows of a removal that another node has just made.
		groups, err := fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) ([]string, error) {
			return c.GroupNames(ctx, "", group.Filter{Prefix: o.Prefix, Used: true, After: after}, page)
		})
		for _, name := range groups {
			if after = name; !names[name] || checks == maxTakenChecks {
				continue
			}
			checks++
			if s, err := ask(ctx, a, api.GroupStatus, api.About{Group: name}); err == nil && !strings.Contains(s.Recovered, head.ID) {
				taken = append(taken, name)
			}
		}
		if err != nil || len(groups) < page || o.Prefix == "" { // without a prefix, it would list the whole fleet
			break
		}
	}
	if len(taken) == 0 {
		return nil
	}
	return failure(fmt.Sprintf("nothing was restored: the fleet has groups with names of the backup, such as %s", firstOf(taken, 20)),
		"check with --dry-run, then remove them with fleetctl group rm --keep and repeat the command, "+
			"or restore only the others with --keep-existing", httpapi.KindExists)
}
