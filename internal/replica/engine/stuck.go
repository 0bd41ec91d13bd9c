package engine

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

const (
	// defaultStuckAfter is the default of HostConfig.StuckAfter. The slots are checked stuckChecks times in that time, and one is slow
	// after slowChecks: 200 to 300 ms.
	defaultStuckAfter = 5 * time.Second
	stuckChecks       = 50
	slowChecks        = 3
)

// watchCalls checks the slots until the host is closed. Close needs the checks too, but may never end.
func (h *Host) watchCalls(closed <-chan struct{}) {
	t := time.NewTicker(h.config.StuckAfter / stuckChecks)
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
		var last watchdog.Call
		for _, r := range h.calls.Check() {
			switch {
			case r.Call == last:
			case r.Kind == watchdog.Hook:
				h.log.Warn("a hook does not return; the group takes no commands until it does", "hook", r.Operation, "group", r.Name, "stack", r.Stack)
			default:
				h.log.Error("a call of the program does not return; its group waits for it", "group", r.Name, "call", r.Call.String(), "for", r.For, "stack", r.Stack)
			}
			last = r.Call
		}
	}
}

// StuckCalls returns the calls of the program that have not returned for HostConfig.StuckAfter, by group. Their members may be gone.
func (h *Reports) StuckCalls() []watchdog.Report { return h.calls.Stuck() }

// StuckAfter returns HostConfig.StuckAfter. A query waits for a running command for at most that long.
func (h *Calls) StuckAfter() time.Duration { return h.config.StuckAfter }

// A Substitute starts a worker in place of one that is slow. The slow one calls back when it is done.
type Substitute func() (back func())

// Slow implements watchdog.Owner.
func (s Substitute) Slow() func() { return s() }

// Stuck implements watchdog.Owner.
func (Substitute) Stuck(watchdog.Call) func() { return nil }

// QueryOnWorker is QueryLocal at a leader, for a goroutine that other groups need too.
func (h *Calls) QueryOnWorker(
	ctx context.Context, g ident.GroupID, q typedef.Query, s Substitute,
) (result []byte, err error) {
	h.calls.Run(g, "", s, func(*watchdog.Slot) { result, err = h.QueryLocal(ctx, g, q) })
	return result, handOverFor(err)
}

// A loadRun is the owner of the slot in which a member is loaded. While that is stuck, nobody waits for the member.
type loadRun struct {
	residency.Load
	host  *Host
	group ident.GroupID
	name  string
}

func (l *loadRun) Slow() func() { return l.host.loader.loadWorkers.Replace() }

func (l *loadRun) Stuck(c watchdog.Call) func() {
	if c.Kind == watchdog.Waiting { // for the disk
		return nil
	}
	waiters, resume := l.host.members.LoadStuck(l.group, &l.Load, c)
	go func() { // they may run queries
		for _, w := range waiters {
			w.Then(applier.BusyWith(l.name, &c))
		}
	}()
	return resume
}

// abandonLoad gives up a load that is stuck, and puts a failed member in its place, which can be removed.
func (h *loader) abandonLoad(g ident.GroupID) {
	u, call := h.members.Abandon(g)
	if u == nil {
		return
	}
	m, _, err := h.reopen(g, u)
	if err == nil {
		err = applier.GivenUp(call)
	}
	if !m.loop.call(func() { m.reloaded(err) }) {
		h.failLoad(g, ErrStopped)
	}
}
