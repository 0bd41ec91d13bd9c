package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/engine/applier"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/running"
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
			w.then(applier.BusyWith(l.stays.name, &c))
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
		err = applier.GivenUp(call)
	}
	if !m.loop.call(func() { m.reloaded(err) }) {
		h.failLoad(g, ErrStopped)
	}
}
