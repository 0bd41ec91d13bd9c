package control

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Indexes keeps the global indexes true for groups that begin with a state.
type Indexes interface {
	// Load passes the state of a group in phase Loading to load, and then reserves its keys.
	Load(ctx context.Context, g *catalog.Group, rule KeyRule, state io.Reader, load func(io.Reader) error) error
	// ReserveBatch reserves the keys of groups in phase Loading, which have the given states. It returns the names of
	// those that need Load, because their keys conflict or could not be reserved.
	ReserveBatch(ctx context.Context, groups []*catalog.Group, rule KeyRule, states [][]byte) (left map[string]bool)
	// Prepare waits for the indexes of some types that the fleet is about to begin.
	Prepare(ctx context.Context, types []string) error
	// Rehearse returns nil if none of the types has a unique index.
	Rehearse(types []string) Rehearsal
	// RetireLagging is for a full restore that has been recorded. Indexes that are not unique stop serving, and are built
	// again when it is complete.
	RetireLagging(ctx context.Context, types []string) error
	// AwaitBuilt waits until the indexes of some types are built. It gives up after stall without progress.
	AwaitBuilt(ctx context.Context, types []string, stall time.Duration) error
	// AwaitRows waits likewise until the indexes have the rows that some groups have begun with.
	AwaitRows(ctx context.Context, groups []*catalog.Group, stall time.Duration) error
}

// A Rehearsal finds the duplicate keys that a restore would bring back. It changes nothing.
type Rehearsal interface {
	// Add reads the keys of a state. It is safe for concurrent use.
	Add(name, typeName string, state io.Reader) error
	// Duplicates compares the added states with each other, and with all other objects that are not about to be removed.
	Duplicates(ctx context.Context, removed map[string]bool) (first []view.RestoredDuplicate, total int, err error)
}

// A KeyRule says what happens to the unique keys in the first state of a group.
type KeyRule uint8

const (
	// RefuseDuplicates adds the group only if no other row has one of its keys.
	RefuseDuplicates KeyRule = iota
	// ReserveAll adds it also with duplicates. A whole fleet must come back as it was.
	ReserveAll
	// ReserveIfPossible adds it also while the index is unavailable. The nodes that a recovery has lost may have had its shards too.
	ReserveIfPossible
	// AllowDuplicates adds it to a running fleet also with duplicates, because an operator has asked for that.
	AllowDuplicates
)

// RefusalOfDuplicate adds the remedy to an error that names duplicate keys. own says that the restored rows conflict
// with each other, so that no change in the fleet can help.
func RefusalOfDuplicate(err error, own bool) error {
	remedy := "restore with --allow-duplicates (AllowDuplicates), and then change or delete the extra rows"
	if !own {
		remedy = "change or delete the other row first, or " + remedy
	}
	return fmt.Errorf("%w: %s: %w", err, remedy, catalog.ErrRefused)
}

// These limit how long an operation waits for global indexes that make no progress. The limit for one group is short,
// because the nodes that a recovery has lost may have had the shards too.
const restoreIndexStall, groupIndexStall = 30 * time.Second, 2 * time.Second

// withHalfTheTime limits a wait that follows a success, so that the caller still hears of that success.
func (ctl *Deps) withHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, has := ctx.Deadline(); has {
		return ctl.Exec.WithTimeout(ctx, deadline.Sub(ctl.Exec.Now())/2)
	}
	return ctx, func() {}
}

// awaitIndexed waits until the global indexes have the rows of a group that has come back. If it gives up, they catch
// up in the background.
func (ctl *Groups) awaitIndexed(ctx context.Context, name string) {
	c := ctl.Catalog.Load()
	if c == nil {
		return
	}
	ctx, cancel := ctl.withHalfTheTime(ctx)
	defer cancel()
	if g, exists := c.Group(name); exists {
		if err := ctl.Indexes.AwaitRows(ctx, []*catalog.Group{g}, groupIndexStall); err != nil {
			ctl.Log.Warn("global indexes may still lack the rows of a group", "group", name, "error", err)
		}
	}
}

// awaitIndexed waits likewise for the groups of restores that have just been completed. It returns
// view.Restored.Unindexed.
func (ctl *Restores) awaitIndexed(ctx context.Context, held catalog.Restores) string {
	c, records := ctl.Catalog.Load(), ctl.Catalog.Indexes()
	if c == nil || records == nil || len(records.All) == 0 {
		return ""
	}
	ctx, cancel := ctl.withHalfTheTime(ctx)
	defer cancel()
	var err error
	if slices.ContainsFunc(held, catalog.Restore.Whole) {
		err = ctl.groups.Indexes.AwaitBuilt(ctx, slices.Sorted(maps.Keys(ctl.groups.types)), restoreIndexStall)
	}
	if err == nil {
		restored := c.AllGroupsIf(func(g *catalog.Group) bool {
			return g.Loaded && g.Phase == catalog.Serving && held.Close(g)
		})
		err = ctl.groups.Indexes.AwaitRows(ctx, restored, restoreIndexStall)
	}
	if err == nil {
		return ""
	}
	ctl.Log.Warn("global indexes may still lack restored rows", "error", err)
	return err.Error()
}
