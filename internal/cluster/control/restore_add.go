package control

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A restoreAdder adds the groups of one restore. It is safe for concurrent use.
type restoreAdder struct {
	*Restores
	head    *backup.Head
	options view.RestoreOptions
	pauses  *carriedPauses
	batches *batchQueue // nil if each group is added by itself

	left  leftOut
	due   workTally
	types atomics.Map // the names of those whose history was restored
}

// add is a backup.Target. It may only queue the group.
func (a *restoreAdder) add(ctx context.Context, g *backup.Group, state io.Reader) error {
	name, o := cmp.Or(a.options.As, g.Name), a.options
	if len(g.Unused) > 0 {
		return a.addNames(ctx, g)
	}
	state, err := a.firstState(a.head, g, state, o)
	if err != nil {
		return err
	}
	work, state, err := a.dueWorkOf(g, state)
	if err != nil {
		return err
	}
	if !o.All() && a.wouldLackHistory(name, g.Type) { // the policy comes first, since the restore may stop at any point
		if err := a.restoreHistory(ctx, a.head, g.Type, false); err != nil {
			return err
		}
	}
	if g.EffectsPaused && !o.PauseEffects {
		if err := a.pauses.record(ctx, name, g.Type); err != nil {
			return err
		}
	}
	alone := func(state io.Reader) error {
		return a.noteOutcome(ctx, g, work, a.addFrom(ctx, a.head, g, name, state, o))
	}
	if !a.mayPlant(g) {
		return alone(state)
	}
	small, err := io.ReadAll(io.LimitReader(state, store.MaxFirstBody))
	if err != nil {
		return err
	}
	if len(small) == store.MaxFirstBody {
		return alone(io.MultiReader(bytes.NewReader(small), state))
	}
	finish := func(served bool) error {
		if served {
			return a.noteOutcome(ctx, g, work, nil)
		}
		return alone(bytes.NewReader(small))
	}
	return a.batches.add(ctx, &plantedGroup{AddRequest: requestFor(a.head, g, name, o), state: small, finish: finish})
}

// mayPlant reports whether a group can be added in a batch, if its state is small.
func (a *restoreAdder) mayPlant(g *backup.Group) bool {
	c := a.Catalog.Load()
	if a.batches == nil || g.Kept || a.groups.types[g.Type] == nil || c == nil {
		return false
	}
	there, taken := c.Find(g.Name)
	return !taken || there.Unused()
}

// noteOutcome takes the outcome of adding a group, and returns it as a backup.Target does.
func (a *restoreAdder) noteOutcome(ctx context.Context, g *backup.Group, work rsm.DueWork, err error) error {
	o := &a.options
	isThere := err == nil || errors.Is(err, backup.ErrAlready)
	if isThere {
		a.count(g, work, err == nil)
	}
	if o.KeepExisting && (errors.Is(err, catalog.ErrGroupExists) || errors.Is(err, rsm.ErrCannotInherit)) {
		return a.left.add(backup.ErrAlready, cmp.Or(o.As, g.Name))
	}
	if !o.All() && isThere {
		if _, seen := a.types.LoadOrStore(g.Type, nil); !seen {
			err = cmp.Or(a.restoreHistory(ctx, a.head, g.Type, false), err)
		}
	}
	return err
}

// count adds a group to the result. One that an interrupted attempt has added begins its work only now, too.
func (a *restoreAdder) count(g *backup.Group, work rsm.DueWork, added bool) {
	var waits, paused bool
	if c := a.Catalog.Load(); c != nil {
		if record, ok := c.Group(cmp.Or(a.options.As, g.Name)); ok {
			restores := c.Restores()
			waits, paused = restores.KeepWaiting(record.ID, record), restores.Pause(record)
		}
	}
	if added || waits {
		a.due.add(work)
	}
	a.due.countPause(g, paused && !a.options.PauseEffects)
}

// addNames adds groups that nobody had used. They come last, since the backup may also have a state for such a name.
func (a *restoreAdder) addNames(ctx context.Context, g *backup.Group) error {
	if a.batches != nil {
		if err := a.batches.drain(ctx); err != nil {
			return err
		}
	}
	if a.options.As != "" {
		g.Unused = []string{a.options.As}
	}
	taken, err := a.addUnused(ctx, a.head, g)
	if len(taken) > 0 && !a.options.KeepExisting {
		return fmt.Errorf("group %q is in use or of another type, and nobody had used it in the backup: %w",
			taken[0], catalog.ErrGroupExists)
	}
	return a.left.add(err, taken...)
}
