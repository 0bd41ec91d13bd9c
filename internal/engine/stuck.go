package engine

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/running"
)

// Code of the program may never return, so all of it runs in a slot of Host.calls. A worker whose slot is slow gets a substitute, and other
// groups go on. A call that is stuck is logged, and its member refuses with ErrBusy what would only pile up behind it. If it returns after all,
// the member goes on.

// ErrBusy refuses a call because the member is kept by another one. It matches group.ErrOverloaded.
var ErrBusy error = busyError{}

type busyError struct{}

func (busyError) Error() string { return "the member is busy: try again, and see fleetctl doctor" }
func (busyError) Unwrap() error { return group.ErrOverloaded }

const (
	// defaultStuckAfter is the default of HostConfig.StuckAfter. The slots are checked stuckChecks times in that time, and one is slow
	// after slowChecks: 200 to 300 ms.
	defaultStuckAfter = 5 * time.Second
	stuckChecks       = 50
	slowChecks        = 3
	// capturePatience is how many times that long a backup waits for a machine that copies or loads its state, which may be huge.
	capturePatience = 24
	// maxSlowQueries is how many slow queries a member may run before it refuses others. Each of them may keep a goroutine for good.
	maxSlowQueries = 64
	// maxReaders limits the goroutines that wait for the lock of one machine. If a caller gives up, its goroutine stays until the running
	// command returns, which may never happen.
	maxReaders = 1000
)

// watchCalls checks the slots until the host is closed. Close needs the checks too, but may never end.
func (h *Host) watchCalls(closed <-chan struct{}) {
	t := time.NewTicker(h.stuckAfter / stuckChecks)
	defer t.Stop()
	for closing := 0; closing < 4*stuckChecks; {
		select {
		case <-closed:
			return
		case <-t.C:
		}
		if h.ctx.Err() != nil {
			closing++
		}
		var last running.Call
		for _, r := range h.calls.Check() {
			switch {
			case r.Call == last:
			case r.Kind == running.Hook:
				h.log.Warn("a hook does not return; the group takes no commands until it does", "hook", r.Operation, "group", r.Name, "stack", r.Stack)
			default:
				h.log.Error("a call of the program does not return; its group waits for it", "group", r.Name, "call", r.Call.String(), "for", r.For, "stack", r.Stack)
			}
			last = r.Call
		}
	}
}

// StuckCalls returns the calls of the program that have not returned for HostConfig.StuckAfter, by group. Their members may be gone.
func (h *Host) StuckCalls() []running.Report { return h.calls.Stuck() }

// applyOwner is a member as the owner of its apply worker's slot.
type applyOwner member

func (o *applyOwner) Slow() func() { return o.host.applyWorkers.Replace() }

func (o *applyOwner) Stuck(c running.Call) func() {
	if c.Kind == running.Hook {
		return nil // commands wait for hooks, and queries do not
	}
	o.applyState.stuck.Store(&c)
	return func() { o.applyState.stuck.Store(nil) }
}

// savingOwner is a member as the owner of a snapshot worker's slot.
type savingOwner member

func (o *savingOwner) Slow() func() { return o.host.snapshotWorkers.Replace() }

func (o *savingOwner) Stuck(c running.Call) func() {
	if c.Kind == running.Waiting {
		return nil // for the disk
	}
	o.applyState.stuckSaving.Store(&c)
	return func() { o.applyState.stuckSaving.Store(nil) }
}

// slowCount is the owner of slots whose goroutines belong to callers.
type slowCount struct{ atomic.Int32 }

func (n *slowCount) Slow() func() {
	n.Add(1)
	return func() { n.Add(-1) }
}

func (*slowCount) Stuck(running.Call) func() { return nil }

// admit returns an error if another query must not begin.
func (n *slowCount) admit(name string) error {
	if slow := n.Load(); slow >= maxSlowQueries {
		return fmt.Errorf("group %q: %d queries have not returned: %w", name, slow, ErrBusy)
	}
	return nil
}

// A Substitute starts a worker in place of one that is slow. The slow one calls back when it is done.
type Substitute func() (back func())

// Slow implements running.Owner.
func (s Substitute) Slow() func() { return s() }

// Stuck implements running.Owner.
func (Substitute) Stuck(running.Call) func() { return nil }

// QueryOnWorker is QueryLocal at a leader, for a goroutine that other groups need too.
func (h *Host) QueryOnWorker(g ident.GroupID, q []byte, s Substitute) (result []byte, err error) {
	h.calls.Run(g, "", s, func(*running.Slot) { result, err = h.QueryLocal(context.Background(), g, q) })
	return result, handOverFor(err)
}

// busy returns an error while the member's apply worker is stuck.
func (m *member) busy() error { return busyWith(m.spec.Name, m.applyState.stuck.Load()) }

func busyWith(name string, c *running.Call) error {
	switch {
	case c == nil:
		return nil
	case c.Kind == running.Waiting:
		return fmt.Errorf("group %q: its commands wait for a query or for the disk: %w", name, ErrBusy)
	}
	return fmt.Errorf("group %q: %s has not returned: %w", name, c, ErrBusy)
}

// untilStuck returns a context that ends when the member's state cannot be captured because a call is stuck. Its cause says which.
func (m *member) untilStuck(ctx context.Context) (context.Context, context.CancelFunc) {
	if m.host.manual {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	patient := time.Now().Add(capturePatience * m.host.stuckAfter)
	var look func()
	look = func() {
		c := cmp.Or(m.applyState.stuck.Load(), m.applyState.stuckSaving.Load())
		if c != nil && (c.Kind != running.Snapshot && c.Kind != running.Restore || time.Now().After(patient)) {
			cancel(busyWith(m.spec.Name, c))
		} else if ctx.Err() == nil {
			time.AfterFunc(m.host.stuckAfter/10, look)
		}
	}
	look()
	return ctx, func() { cancel(nil) }
}

// lockBriefly takes the machine's lock for a look at the member, which must not wait for long.
func (m *member) lockBriefly() error {
	return m.lockForReading(context.Background(), m.host.stuckAfter/20)
}

// lockForReading takes the machine's lock for reading, unless ctx ends or patience is over before the running command.
func (m *member) lockForReading(ctx context.Context, patience time.Duration) error {
	a := &m.applyState
	if a.machineMu.TryRLock() {
		return nil
	}
	if err := m.busy(); err != nil {
		return err
	}
	why := ErrBusy
	if a.readers.Add(1) > maxReaders {
		a.readers.Add(-1)
	} else if why = a.awaitLock(ctx, patience); why == nil {
		return nil
	}
	return fmt.Errorf("group %q: it is busy with a command: %w", m.spec.Name, why)
}

func (a *applyState) awaitLock(ctx context.Context, patience time.Duration) error {
	var settled atomic.Bool // by the lock, or by a caller that gives up
	locked := make(chan struct{})
	go func() {
		a.machineMu.RLock()
		if a.readers.Add(-1); settled.Swap(true) {
			a.machineMu.RUnlock()
		}
		close(locked)
	}()
	t := time.NewTimer(patience)
	defer t.Stop()
	why := ErrBusy
	select {
	case <-locked:
		return nil
	case <-ctx.Done():
		why = ctx.Err()
	case <-t.C:
	}
	if settled.Swap(true) {
		return nil
	}
	return why
}

// A loadRun is the owner of the slot in which a member is loaded. While that is stuck, nobody waits for the member.
type loadRun struct {
	host    *Host
	group   ident.GroupID
	stays   *unloadedMember
	call    running.Call // that is stuck
	settled atomic.Bool  // the load has ended, or was abandoned
}

func (l *loadRun) Slow() func() { return l.host.loadWorkers.Replace() }

func (l *loadRun) Stuck(c running.Call) func() {
	if c.Kind == running.Waiting || l.settled.Load() { // it waits for the disk, or was abandoned
		return nil
	}
	h := l.host
	h.mu.Lock()
	waiters := h.loadEnded(l.group)
	h.loading[l.group], h.stuckLoads[l.group], l.call = []loadWaiter{}, l, c
	h.mu.Unlock()
	go func() { // they may run queries
		for _, w := range waiters {
			w.then(busyWith(l.stays.name, &c))
		}
	}()
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.stuckLoads[l.group] == l {
			delete(h.stuckLoads, l.group)
		}
	}
}

// abandonLoad gives up a load that is stuck, and puts a failed member in its place, which can be removed.
func (h *Host) abandonLoad(g ident.GroupID) {
	h.mu.Lock()
	l := h.stuckLoads[g]
	if l == nil || l.settled.Swap(true) {
		h.mu.Unlock()
		return
	}
	delete(h.stuckLoads, g)
	call := l.call
	h.mu.Unlock()
	m, _, err := h.reopen(g, l.stays)
	if err == nil {
		err = givenUp(call)
	}
	if !m.loop.call(func() { m.reloaded(err) }) {
		h.failLoad(g, ErrStopped)
	}
}
