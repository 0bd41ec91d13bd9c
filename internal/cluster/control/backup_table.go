package control

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// backupTable is the table of groups that a backup reads. That is normally this node's copy. If full disks keep a
// subscriber from becoming a holder, it borrows a copy instead, and a newer one whenever a group cannot be read.
type backupTable struct {
	*Deps
	borrows   bool
	borrowing scheduler.Lock
	borrowed  atomic.Pointer[catalog.Machine]
}

func (ctl *Backups) tableForBackup(ctx context.Context) (t *backupTable, release func(), err error) {
	t = &backupTable{Deps: ctl.Deps, borrowing: scheduler.NewLock()}
	if !ctl.Catalog.Subscribes() || !ctl.Health.DiskFull(ctl.ID) {
		release, err = ctl.Router.Role.HoldTable(ctx)
		if err == nil || ctx.Err() != nil || ctl.Router.CatalogLeader() == 0 {
			return t, release, err
		}
	}
	t.borrows = true
	return t, func() {}, nil
}

// catalogTries is how often a backup asks a leader of the catalog that is too busy to answer. Giving up would waste
// the backup's cut.
const catalogTries = 5

// complete is like Router.CompleteCatalog.
func (t *backupTable) complete(ctx context.Context) (*router.Complete, error) {
	for tries := 1; !t.borrows; tries++ {
		c, err := t.Router.CompleteCatalog(ctx)
		if tries == catalogTries || !errors.Is(err, rpc.ErrNoAnswer) || t.Router.CatalogLeader() == 0 {
			return c, err
		}
	}
	c, err := t.Router.BorrowTable(ctx)
	if err != nil {
		return nil, err
	}
	t.borrowed.Store(c.Machine())
	return c, nil
}

// latest may return nil.
func (t *backupTable) latest() *catalog.Machine {
	if t.borrows {
		return t.borrowed.Load()
	}
	return t.Catalog.Load()
}

// refresh tries to make the table newer than the one that latest has returned.
func (t *backupTable) refresh(ctx context.Context, old *catalog.Machine) {
	t.Router.CatchUpBriefly(ctx)
	if !t.borrows || t.borrowing.Lock(ctx, t.Exec) != nil {
		return
	}
	defer t.borrowing.Unlock()
	if v := t.Catalog.View(); v != nil && t.latest() == old && !old.Reaches(v.Seen()) {
		_, _ = t.complete(ctx) // otherwise the backup lists the group as missing
	}
}
