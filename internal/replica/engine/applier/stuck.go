package applier

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// Code of the program may never return, so all of it runs in a slot of Node.Calls. A worker whose slot is slow gets a substitute, and other
// groups go on. A call that is stuck is logged, and its member refuses with ErrBusy what would only pile up behind it. If it returns after all,
// the member goes on.

const (
	// capturePatience is how many times that long a backup waits for a machine that copies or loads its state, which may be huge.
	capturePatience = 24
	// MaxSlowQueries is how many slow queries a member may run before it refuses others. Each of them may keep a goroutine for good.
	MaxSlowQueries = 64
	// MaxReaders limits the goroutines that wait for the lock of one machine. If a caller gives up, its goroutine stays until the running
	// command returns, which may never happen.
	MaxReaders = 1000
)

// applyOwner is an applier as the owner of its apply worker's slot.
type applyOwner Applier

func (o *applyOwner) Slow() func() { return o.node.Workers.Replace() }

func (o *applyOwner) Stuck(c watchdog.Call) func() {
	if c.Kind == watchdog.Hook {
		return nil // commands wait for hooks, and queries do not
	}
	atomics.Store(&o.stuck, &c)
	return func() { atomics.Store(&o.stuck, nil) }
}

// savingOwner is an applier as the owner of a snapshot worker's slot.
type savingOwner Applier

func (o *savingOwner) Slow() func() { return o.node.SnapshotWorkers.Replace() }

func (o *savingOwner) Stuck(c watchdog.Call) func() {
	if c.Kind == watchdog.Waiting {
		return nil // for the disk
	}
	atomics.Store(&o.stuckSaving, &c)
	return func() { atomics.Store(&o.stuckSaving, nil) }
}

// slowCount is the owner of slots whose goroutines belong to callers.
type slowCount struct{ atomic.Int32 }

func (n *slowCount) Slow() func() {
	n.Add(1)
	return func() { n.Add(-1) }
}

func (*slowCount) Stuck(watchdog.Call) func() { return nil }

// Busy returns an error while the member's apply worker is stuck.
func (a *Applier) Busy() error { return BusyWith(a.spec.Name, atomics.Load(&a.stuck)) }

// BusyWith returns the error for a group whose call is stuck, or nil if c is nil.
func BusyWith(name string, c *watchdog.Call) error {
	switch {
	case c == nil:
		return nil
	case c.Kind == watchdog.Waiting:
		return fmt.Errorf("group %q: its commands wait for a query or for the disk: %w", name, ErrBusy)
	}
	return fmt.Errorf("group %q: %s has not returned: %w", name, c, ErrBusy)
}

// UntilStuck returns a context that ends when the member's state cannot be captured because a call is stuck. Its cause says which.
func (a *Applier) UntilStuck(ctx context.Context) (context.Context, context.CancelFunc) {
	if a.node.Manual {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	patient := time.Now().Add(capturePatience * a.node.StuckAfter)
	var look func()
	look = func() {
		c := cmp.Or(atomics.Load(&a.stuck), atomics.Load(&a.stuckSaving))
		if c != nil && (c.Kind != watchdog.Snapshot && c.Kind != watchdog.Restore || time.Now().After(patient)) {
			cancel(BusyWith(a.spec.Name, c))
		} else if ctx.Err() == nil {
			time.AfterFunc(a.node.StuckAfter/10, look)
		}
	}
	look()
	return ctx, func() { cancel(nil) }
}

// lockForReading takes the machine's lock for reading, unless ctx ends or patience is over before the running command.
func (a *Applier) lockForReading(ctx context.Context, patience time.Duration) error {
	if a.machineMu.TryRLock() {
		return nil
	}
	if err := a.Busy(); err != nil {
		return err
	}
	why := ErrBusy
	if a.readers.Add(1) > MaxReaders {
		a.readers.Add(-1)
	} else if why = a.awaitLock(ctx, patience); why == nil {
		return nil
	}
	return fmt.Errorf("group %q: it is busy with a command: %w", a.spec.Name, why)
}

func (a *Applier) awaitLock(ctx context.Context, patience time.Duration) error {
	var settled atomic.Bool // by the lock, or by a caller that gives up
	locked := make(chan struct{})
	go func() {
		a.machineMu.RLock()
		if a.readers.Add(-1); settled.Swap(true) {
			a.machineMu.RUnlock()
		}
		close(locked)
	}()
	why := ErrBusy
	select {
	case <-locked:
		return nil
	case <-ctx.Done():
		why = ctx.Err()
	case <-time.After(patience):
	}
	if settled.Swap(true) {
		return nil
	}
	return why
}

// OnStuck is the owner of a slot on a goroutine of its own.
type OnStuck func(watchdog.Call)

func (OnStuck) Slow() func() { return nil }

func (f OnStuck) Stuck(c watchdog.Call) func() {
	if f != nil {
		f(c)
	}
	return nil
}

// Stuck returns the call in which the apply worker is stuck, or nil.
func (a *Applier) Stuck() *watchdog.Call { return atomics.Load(&a.stuck) }

// StuckSaving reports whether a snapshot worker is stuck in the machine.
func (a *Applier) StuckSaving() bool { return atomics.Load(&a.stuckSaving) != nil }
