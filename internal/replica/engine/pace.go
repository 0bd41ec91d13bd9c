package engine

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/audit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// A loopSchedule has the members of an event loop. It lacks the methods of the generic type, which every package that
// can reach a Host would compile again.
type loopSchedule liveness.Schedule[*member]

func scheduleOf(l *eventLoop) *liveness.Schedule[*member] {
	return (*liveness.Schedule[*member])(&l.members)
}

func (m *member) pace() liveness.Pace { return m.place.Pace() }
func (m *member) onLoop() bool        { return m.pace() >= liveness.Halted }
func (m *member) running() bool       { return m.pace() >= liveness.Ticking }

// setPace is the only transition of a member's life.
func (l *eventLoop) setPace(m *member, next liveness.Pace) {
	was := m.pace()
	if was == next {
		return
	}
	if scheduleOf(l).Set(m, &m.place, next) {
		l.writeCommit(m)
		m.releaseMemory()
	}
	if next == liveness.Asleep {
		after := m.unloadAfter()
		passed := m.place.HasSlept() && m.passes()
		if m.stay.early.Store(passed); passed {
			m.stay.used.Store(false) // by the call that it was loaded for
			after = min(after, 1)
		} else if m.isSpare() {
			after = min(after, liveness.EarlySleep)
		}
		m.stay.unloadIn(m, after)
		m.expectExpiry()
	}
	if min(was, next) < liveness.Ticking || max(was, next) > liveness.Quiet {
		l.weigh(m)
	}
}

// passes reports whether the member leaves the memory as soon as its calls have ended.
func (m *member) passes() bool {
	return m.stay.probation > 0 && m.core.LastIndex() > 1 && m.host.memory.Churns()
}

// updatePace lets the pace follow the core. It is called whenever a member may have changed, after its output is collected.
func (l *eventLoop) updatePace(m *member) {
	switch {
	case !m.running():
		return
	case m.turnAt != 0 && m.awaitsTurn():
		l.setPace(m, liveness.Quiet)
	case m.core.Asleep():
		l.setPace(m, max(m.pace(), liveness.Asleep))
	case m.core.Settle() && !m.needsTicks():
		l.setPace(m, liveness.Quiet)
		m.place.Settle(m.core.LastIndex()+m.reads.Started(), l.now)
	default:
		l.setPace(m, liveness.Ticking)
	}
	l.hasten(m)
	l.weigh(m)
}

// due returns the monotonic time at which a member has something to do, apart from ticks.
func (m *member) due() int64 {
	switch {
	case m.pace() == liveness.Quiet && m.fenced == 0:
		return m.quietUntil()
	case m.pace() < liveness.Asleep:
		return duequeue.Never
	case m.wakes():
		return min(m.stay.unloadAt, m.loop.now()+m.nap())
	}
	return m.stay.unloadAt
}

// hasten makes sure that a member is visited no later than it is due.
func (l *eventLoop) hasten(m *member) { scheduleOf(l).VisitBy(&m.place, m.due()) }

// visitDue does for all members what is due. It runs at each tick.
func (l *eventLoop) visitDue() {
	l.wakes.Refill(wakesPerTick)
	l.unloads.Refill(unloadsPerTick)
	for {
		m, due := scheduleOf(l).First(l.now())
		if !due {
			break
		}
		if at := l.visit(m); m.onLoop() {
			scheduleOf(l).VisitAt(&m.place, max(at, l.now()+1))
		}
	}
	l.makeRoom()
	l.makeRoomForStates()
}

// leaveIfPassed unloads a member that has just fallen asleep after its calls, without waiting for the next tick.
func (l *eventLoop) leaveIfPassed(m *member) {
	if m.pace() == liveness.Asleep && m.stay.early.Load() && m.stay.unloadAt <= l.now()+1 && l.mayUnload() {
		l.unload(m)
	}
}

// visit does what is due for a member, and returns when to visit it again.
func (l *eventLoop) visit(m *member) int64 {
	now := l.now()
	switch at := m.due(); {
	case at > now:
		return at
	case m.pace() == liveness.Quiet && m.role == consensus.Leader:
		m.upkeep.proposeDue(m)
		m.checksums.proposeChecksum(m)
		if m.queue.Len() == 0 && now >= m.sleepAt() {
			m.core.SleepAlone()
		}
	case m.pace() == liveness.Quiet:
		m.core.SleepAlone() // or later, if it still applies
	case !m.wakes() || m.nap() > 0:
		if !l.mayUnload() {
			return l.unloads.Later(now, l.host.tick/unloadsPerTick)
		}
		l.unload(m)
		return m.due()
	case l.host.wal.Full(): // timers need entries of the log
		return now + int64(time.Second)
	case !l.wakes.Take():
		return l.wakes.Later(now, l.host.tick/wakesPerTick)
	default:
		m.core.Wake()
		m.upkeep.proposeDue(m)
	}
	l.touch(m)
	return duequeue.Never // updatePace follows
}

// allowQuiet tells the core whether heartbeats between nodes can take the place of the group's own.
func (m *member) allowQuiet() {
	c, rules := m.applier.Config(), m.applier.Rules()
	known := feature.QuietLeases.In(rules) || feature.QuietGroups.In(rules) && !m.core.UsesLeases()
	m.core.AllowQuiet(known && c.SleepAfter > 0 && c.ElectionTimeout >= liveness.NodeTimeout && !m.spec.Group.IsCatalog())
}

// needsTicks reports whether a member needs ticks although its core does not.
func (m *member) needsTicks() bool {
	if m.role == consensus.Leader {
		// Without a quorum it must tick until it steps down, or its followers would go on trusting it.
		return m.handover.Awaited() || liveness.BreakQuorum(m.loop.down, m.core.Configuration())
	}
	// Its node is down already, so no later silence would be noticed.
	return len(m.loop.down) > 0 && slices.Contains(m.loop.down, m.routes.NodeOf(m.core, m.core.Leader()))
}

// quietUntil returns the monotonic time at which a quiet member has something to do.
func (m *member) quietUntil() int64 {
	if m.turnAt != 0 && m.applier.HasDue() {
		return min(m.turnAt, m.loop.now()+m.nap())
	} else if m.turnAt != 0 {
		return m.turnAt
	}
	until := m.sleepAt()
	if m.role != consensus.Leader {
		return until
	}
	if m.checksums.wantsChecksum(m, true) {
		until = min(until, m.place.UsedAt()+int64(audit.IdleTime(m.applier.Config().SleepAfter)))
	}
	if m.applier.HasDue() {
		until = min(until, m.loop.now()+m.nap())
	}
	return until
}

// sleepAt returns the monotonic time at which a quiet member falls asleep.
func (m *member) sleepAt() int64 {
	after := m.applier.Config().SleepAfter
	if m.stay.loadedAt != 0 && m.passes() {
		after = min(after, m.host.tick) // while it is still in the CPU's cache
	} else if m.sleepsEarly() {
		after = min(after, liveness.EarlySleep)
	}
	return m.place.UsedAt() + int64(after)
}

// suspect reacts to nodes that were silent for some time, or have restarted if that is 0. A few quiet members go on as if they had been ticking. If there
// are many, those with nothing to do fall asleep, so that they do not all elect a leader at once.
func (h *Health) suspect(silence time.Duration, concerned func(*member) bool) {
	h.eachMember(func(m *member) {
		l := m.loop
		m.tellTime()
		if m.core.Asleep() || !m.core.Quiet() && m.role == consensus.Leader {
			if m.core.Asleep() && concerned(m) {
				m.loseLeader()
				l.touch(m)
			}
			return
		}
		switch few, lost := scheduleOf(l).Quiet() <= liveness.ManyAwake, concerned(m); {
		case lost && !few && m.fenced == 0 && m.core.SleepAlone():
			m.loseLeader()
		case lost && silence == 0:
			m.core.Wake()
		case lost || few && m.role == consensus.Leader:
			m.core.Suspect(int(silence / h.tick))
		default:
			return
		}
		l.touch(m)
	})
}
