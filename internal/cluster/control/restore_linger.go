package control

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A group that lingers is ahead of the backup's cut: it has later keys, and has forgotten the messages and decisions that it has delivered since.
// So a restore of several groups neither takes it for the group of the backup nor inherits from it. The operator chooses to drop or to keep it.

// dropsAtOnce is how many lingering groups a restore removes at a time.
const dropsAtOnce = 8

// clearLingering refuses a restore that lingering groups would falsify, or removes them. It runs before the restore is recorded.
func (ctl *Restores) clearLingering(
	ctx context.Context, c *router.Complete, head *backup.Head, o view.RestoreOptions,
) error {
	if !o.DropLingering && (o.KeepExisting || len(o.Names) == 1) {
		return nil
	}
	var lingering []string
	restores, repeated, foreign := c.Restores(), false, false
	for g := range c.EachGroup() {
		if !selects(head, o, g) {
			continue
		}
		if named, ok := c.Group(g.Name); !ok || named.ID != g.ID {
			continue // an archive, or a group that is being loaded
		}
		restored := strings.HasPrefix(g.Recovered, restoredFrom(head))
		switch {
		case restored && restores.Close(g): // an interrupted attempt has added it
			repeated = true
		case g.Lingers():
			lingering, foreign = append(lingering, g.Name), foreign || !restored
		case o.DropLingering:
			if _, err := ctl.groups.endedLife(ctx, g); err != nil && !errors.Is(err, group.ErrNoGroup) {
				return fmt.Errorf("lingering groups are dropped only when no selected group is in use: remove group %q first: %w", g.Name, err)
			}
			lingering = append(lingering, g.Name)
		case restored:
			repeated = true
		}
	}
	if o.DropLingering {
		return ctl.Exec.Each(len(lingering), dropsAtOnce, func(i int) error {
			if err := ctl.dropLingering(ctx, lingering[i]); err != nil && !errors.Is(err, group.ErrNoGroup) {
				return fmt.Errorf("drop the lingering group %q: %w", lingering[i], err)
			}
			return nil
		})
	}
	if len(lingering) == 0 || repeated && !foreign {
		return nil
	}
	return fmt.Errorf("nothing was restored: selected groups have ended and linger (%d, such as %q), and their keys and messages may be newer than the backup: "+
		"take them back too with --drop-lingering (DropLingering), or leave them with --keep-existing (KeepExisting): %w", len(lingering), lingering[0], catalog.ErrRefused)
}

// dropLingering removes a group that has ended. It waits until its streams are closed, since a restored receiver that forgot one would apply
// its messages again.
func (ctl *Restores) dropLingering(ctx context.Context, name string) error {
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	g, err := ctl.Router.GroupNow(ctx, name)
	if err != nil {
		return err
	}
	life, err := ctl.groups.endedLife(ctx, g)
	if err != nil {
		return err
	}
	// A call wakes the group under the same ID. The claim fails if one has, and keeps later ones out. The planner cancels it if no removal follows.
	if g, err = ctl.changeGroup(ctx, &catalog.SetLife{Group: g.ID, Life: life, Replace: true}); err != nil {
		return err
	}
	if g, err = ctl.changeGroup(ctx, &catalog.SetPhase{Name: g.Name, IfID: g.ID, IfPhaseEpoch: g.PhaseEpoch, To: catalog.Removing}); err != nil {
		return err
	}
	atOnce := func(ctx context.Context, closeStreams func(context.Context)) { closeStreams(ctx) }
	// The restore may end before the replicas are gone. A call that reached one as it stops would have no known outcome.
	defer ctl.Router.ForgetRoute(g.Name, g.ID)
	return ctl.removals.finishRemoval(ctx, g, requested, atOnce)
}
