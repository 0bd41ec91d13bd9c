package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// Moment returns a group as a linearizable query would see it. This node's member must lead. Unlike a query, it is no use of the group: it does not
// put off its expiry, and a member that slept or was unloaded goes back to that.
func (h *Calls) Moment(ctx context.Context, g ident.GroupID, want applier.Wanted) (*applier.Moment, error) {
	for {
		unloadAt, slept := h.sleepsUntil(ctx, g)
		grant, err := h.awaitGrant(ctx, g, readForScan)
		if err != nil {
			return nil, err
		}
		want.Members = (*tableMembers)(grant.member)
		moment, err := grant.member.applier.Snapshots.Moment(ctx, want)
		if errors.Is(err, applier.ErrUnloaded) {
			continue
		}
		if slept && (err != nil || !moment.Checking) {
			grant.member.sleepAgain(unloadAt, sleepAgainTicks)
		}
		return moment, err
	}
}

// sleepsUntil reports whether a member sleeps, and the monotonic time at which it will be unloaded. That is now if it is unloaded already.
func (h *Calls) sleepsUntil(ctx context.Context, g ident.GroupID) (unloadAt int64, sleeps bool) {
	m := h.member(g)
	if m == nil || !m.info.Load().Asleep {
		return h.exec.Monotonic(), m == nil
	}
	unloadAt, err := ask(ctx, m.loop, func() (int64, error) { return m.stay.unloadAt, nil })
	return unloadAt, err == nil
}

// sleepAgainTicks is how long sleepAgain waits for the followers. After that, the member follows its usual times.
const sleepAgainTicks = 40

// sleepAgain undoes what a scan has done to a member that slept, unless it was called meanwhile.
func (m *member) sleepAgain(unloadAt int64, ticks int) {
	m.whileRunning(func() {
		l := m.loop
		if commands, queries := m.traffic.Rates(l.now()); commands+queries > 0 || m.applier.UnloadAfter() == 0 {
			return
		}
		switch {
		case !m.idle():
		case m.pace() == liveness.Ticking:
			m.core.SleepEarly(0)
		case m.pace() == liveness.Quiet && m.core.SleepAlone():
			l.setPace(m, liveness.Asleep)
			l.touch(m)
		}
		if m.pace() == liveness.Asleep && m.core.Asleep() {
			l.putOff(m, liveness.Asleep, time.Duration(max(1, unloadAt-l.now())))
		} else if ticks > 0 {
			m.host.exec.AfterFunc(m.host.tick, func() { m.sleepAgain(unloadAt, ticks-1) })
		}
	})
}

// noteCall lets scans see that the node is in use. They ask the catalog themselves, so its calls do not count.
func (l *eventLoop) noteCall(m *member) {
	if l.calledAt.Load() != l.now() && !m.spec.Group.IsCatalog() {
		l.calledAt.Store(l.now())
	}
}

// CalledWithin reports whether a group that is led here has had a command or query lately. Under a lease, it notices a query only every askAllEvery.
func (h *Calls) CalledWithin(d time.Duration) bool {
	since := h.exec.Monotonic() - int64(d)
	return slices.ContainsFunc(h.loops, func(l *eventLoop) bool { at := l.calledAt.Load(); return at != 0 && at > since })
}
