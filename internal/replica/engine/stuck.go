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

// StuckCalls returns the calls of the program that have not returned for HostConfig.StuckAfter, by group. Their members may be gone.
func (h *Reports) StuckCalls() []watchdog.Report { return h.calls.Stuck() }

// StuckAfter returns HostConfig.StuckAfter. A query waits for a running command for at most that long.
func (h *Calls) StuckAfter() time.Duration { return h.config.StuckAfter }

// QueryOnWorker answers a query that has a grant, on a goroutine that other groups need too. The error may be
// ErrNeedsMember.
func (h *Calls) QueryOnWorker(
	ctx context.Context, g ident.GroupID, grant *ReadGrant, q typedef.Query, s watchdog.Substitute,
) (result []byte, err error) {
	h.calls.Run(g, "", s, func(*watchdog.Slot) {
		if grant.Record != nil {
			result, err = h.queryRecord(ctx, grant, q)
		} else {
			result, err = h.QueryLocal(ctx, g, q)
		}
	})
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
	m.disk.ForgetTail()
	if err == nil {
		err = applier.GivenUp(call)
	}
	if !m.loop.call(func() { m.reloaded(err) }) {
		h.failLoad(g, ErrStopped)
	}
}
