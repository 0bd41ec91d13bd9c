package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
)

// Moment returns a group as a linearizable query would see it. This node's member must lead. Unlike a query, it is no use of the group: it does not
// put off its expiry, and a member that slept or was unloaded goes back to that.
func (h *Calls) Moment(ctx context.Context, g ident.GroupID, want applier.Wanted) (*applier.Moment, error) {
	for {
		unloadAt, slept := h.sleepsUntil(ctx, g)
		grant, err := h.awaitGrant(ctx, g, reads.ForScan)
		if err != nil {
			return nil, err
		}
		want.Members = (*tableMembers)(grantor(grant))
		moment, err := grantor(grant).applier.Snapshots.Moment(ctx, want)
		if errors.Is(err, applier.ErrUnloaded) {
			continue
		}
		if slept && (err != nil || !moment.Checking) {
			grantor(grant).sleepAgain(unloadAt, sleepAgainTicks)
		}
		return moment, err
	}
}

// sleepsUntil reports whether a member sleeps, and the monotonic time at which it will be unloaded. That is now if it is unloaded already.
func (h *Calls) sleepsUntil(ctx context.Context, g ident.GroupID) (unloadAt int64, sleeps bool) {
	m := h.member(g)
	if m == nil || !m.published().Asleep {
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
		if commands, queries := m.traffic.Rates(m.loop.now()); commands+queries == 0 && !m.sleepUntil(unloadAt) && ticks > 0 {
			m.host.exec.AfterFunc(m.host.tick, func() { m.sleepAgain(unloadAt, ticks-1) })
		}
	})
}

// sleepUntil takes an idle member one step toward sleep. Once it sleeps, it sets when the member is unloaded, and reports that there is no more to do.
func (m *member) sleepUntil(unloadAt int64) (done bool) {
	l := m.loop
	switch {
	case m.applier.UnloadAfter() == 0:
		return true
	case !m.idle():
	case m.pace() == liveness.Ticking:
		m.core.SleepEarly(0)
	case m.pace() == liveness.Quiet && m.core.SleepAlone():
		l.setPace(m, liveness.Asleep)
		l.touch(m)
	}
	if done = m.pace() == liveness.Asleep && m.core.Asleep(); done {
		l.putOff(m, liveness.Asleep, time.Duration(max(1, unloadAt-l.now())))
	}
	return done
}

// PolicyChanged is called when an object begins to follow other global indexes. If the member was loaded just for that, it leaves when it has indexed its
// rows. Otherwise a new index would push the groups that are in use out of the memory.
func (e *applyEvents) PolicyChanged() {
	m := (*member)(e)
	m.whileRunning(func() {
		if at := m.stay.loadedAt; at != 0 && secondOf(m.loop.now())-at <= 2 {
			m.host.exec.AfterFunc(settleTime, func() { m.leaveWhenIdle(sleepAgainTicks, indexingTicks) })
		}
	})
}

// settleTime is how long such a member stays at least. If it left at once, the last messages of its group would load it again, and it would then stay.
const settleTime = time.Second

func secondOf(monotonic int64) uint32 { return uint32(monotonic/int64(time.Second)) + 1 }

// indexingTicks is how long leaveWhenIdle waits for effects.
const indexingTicks = 10_000

// leaveWhenIdle unloads a member once it has no effects. It gives up if calls then keep the member awake for so many ticks.
func (m *member) leaveWhenIdle(ticks, effectTicks int) {
	m.host.exec.AfterFunc(m.host.tick, func() {
		m.whileRunning(func() {
			switch m.stay.used.Store(false); {
			case m.applier.Leadership.Effects().Len() > 0 && effectTicks > 0:
				m.leaveWhenIdle(ticks, effectTicks-1)
			case !m.sleepUntil(0) && ticks > 0:
				m.leaveWhenIdle(ticks-1, effectTicks)
			}
		})
	})
}

// noteCall lets scans see that the node is in use. They ask the catalog themselves, so its calls do not count.
func (l *eventLoop) noteCall(m *member) {
	if l.calledAt.Load() != l.now() && !m.spec.Group.IsCatalog() {
		l.calledAt.Store(l.now())
	}
}

// CalledWithin reports whether a group that is led here has had a command or query lately. Under a lease, it notices a
// query only every reads.AskAllEvery.
func (h *Calls) CalledWithin(d time.Duration) bool {
	since := h.exec.Monotonic() - int64(d)
	return slices.ContainsFunc(h.loops, func(l *eventLoop) bool { at := l.calledAt.Load(); return at != 0 && at > since })
}
