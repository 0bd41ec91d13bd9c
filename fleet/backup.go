package fleet

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
)

// Backup writes the states of the fleet's groups to w, each as it is at one index of its log. The groups continue to serve, and
// those that sleep stay asleep if possible. The backup has the groups that exist when it begins. If the state of a group cannot be read,
// for example because it has no quorum, the group is listed in [view.Backup.Missing], and that is no error. Neither is a backup whose
// consistency could not be confirmed: check [view.Backup.Unconfirmed] too. A node that is down causes neither, as long as
// all groups keep their quorum.
//
// Backups take turns, so Backup waits while another one runs in the fleet. If a restart or the like disturbs it, it starts over, at most
// twice. To allow that, it holds back its first 16 MiB for up to 20 s. A larger backup cannot start over: see [view.Backup.Disturbed].
//
// The error is ErrRefused while the whole fleet is being restored, and if even in the last attempt a node served groups without knowing
// of the backup: then try again. The node must be active. There is no time limit but that of ctx.
func (n *Node) Backup(ctx context.Context, w io.Writer, o view.BackupOptions) (view.Backup, error) {
	v, err := n.control.Backups.Backup(ctx, w, ident.FleetID(n.bootstrap.NewID()).String(), o)
	return v, failed(err, "back up")
}

// Restore adds the groups of a backup with their states, timers and effects. If the backup was made with [view.BackupOptions.Since],
// r must go on with the earlier backup, see [io.MultiReader]. Package fleetage decrypts encrypted backups.
//
// A backup of the whole fleet needs a fleet without groups, else the error is ErrRefused. Groups that are selected, by o or when the backup was
// made, can be restored into any fleet. No group is ever overwritten: if the fleet has one of the names, the error is ErrGroupExists, see
// [view.RestoreOptions.KeepExisting]. If Restore fails halfway, it can be repeated: it continues with the groups that are missing.
//
// Until a restore is complete, its groups take no calls and run no timers, effects or hooks, and no group is created that it may still
// add. Such calls wait. That lasts after a failure too, until the restore is repeated or [Node.AcceptRestore] is called. Then timers whose
// time is over fire at once, and pending effects run again under their ids. The result counts both, also in a dry
// run. See [group.IdempotencyKeyOf] for how to keep that work from being done twice.
//
// If selected groups would bring back a duplicate in a unique global index, the error is [group.ErrDuplicate]. Check
// for that with [view.RestoreOptions.DryRun] before you remove any group. Restore returns when the global indexes have
// the restored rows, see [view.Restored.Unindexed].
//
// The groups get new GroupIDs, higher than any that the former fleet has given, or one that was restored earlier. So no fencing token,
// command id or id of an effect comes twice. That relies on this node's clock being later than the end of those fleets.
func (n *Node) Restore(ctx context.Context, r io.Reader, o view.RestoreOptions) (view.Restored, error) {
	fail := func(err error) error { return fmt.Errorf("fleet: restore: %w", err) }
	if o.As != "" {
		if len(o.Names) != 1 {
			return view.Restored{}, fail(fmt.Errorf("a new name is given for %d groups: select one: %w", len(o.Names), group.ErrInvalidArgument))
		}
		if err := control.CheckGroupName(o.As); err != nil {
			return view.Restored{}, fail(err)
		}
	}
	done, err := n.control.Restores.Restore(ctx, r, o)
	if err != nil {
		return done, fail(err)
	}
	return done, nil
}

// tempDir prefers the data folder, since the system's temporary files may be in memory. The folder of a simulated node does not exist.
func (n *Node) tempDir() string {
	if _, err := os.Stat(n.cfg.DataDir); err != nil {
		return ""
	}
	return n.cfg.DataDir
}

// AcceptRestore ends all restores that are not complete. The groups that they have added begin to serve, and the other names are free.
// Without such a restore it does nothing. The node must be active.
func (n *Node) AcceptRestore(ctx context.Context) error {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	err := n.control.Restores.AcceptRestore(ctx)
	return failed(err, "accept the restore")
}

// ResumeEffects lets all effects run that [view.RestoreOptions.PauseEffects] has paused. They begin within two seconds. The node must be
// active.
func (n *Node) ResumeEffects(ctx context.Context) error {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	err := n.control.Restores.ResumeEffects(ctx)
	return failed(err, "resume effects")
}

// EffectsPaused is asked by the engine before it runs an effect.
func (c hookCaller) EffectsPaused(g ident.GroupID, loaded bool) bool {
	return control.EffectsPaused(c.node.catalog.View(), g, loaded)
}

// AwaitsRestore tells the engine which groups must not act yet.
func (c hookCaller) AwaitsRestore(g ident.GroupID, loaded bool) bool {
	return control.AwaitsRestore(c.node.catalog.View(), g, loaded)
}
