package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/engine/liveness"
)

// Now returns the time of the groups on this node, which does not depend on this node's clock alone. It may go back a little.
func (h *Host) Now() time.Time {
	if ahead := h.clock.Ahead(); ahead != 0 {
		return time.Unix(0, h.exec.Monotonic()+ahead)
	}
	return h.exec.Now()
}

// RoughNow is Now at the last tick, in ns since 1970. It reads no clock.
func (h *Host) RoughNow() int64 {
	if at, ahead := h.clock.LastTick(), h.clock.Ahead(); at != 0 && ahead != 0 {
		return at + ahead
	}
	return h.Now().UnixNano()
}

// ClockAhead returns by how much this node's clock is ahead of most others. It is negative if the clock is behind, and
// 0 if the difference is at most 2 s or has lasted for less than 5 s.
func (h *Host) ClockAhead() time.Duration { return h.clock.Wrong() }

// stamp returns the time for the batches that the leader proposes now.
func (m *member) stamp() int64 {
	return m.stamper.Stamp(&m.host.clock, m.core, m.applier.Time(), m.loop.now(), m.host.exec.Now)
}

// timeIsOld reports whether the group's last time is long ago. A leader that cannot set it yet must not serve: what a command
// begins by such a time, for example a lease, would be over as soon as the leader hears other clocks.
func (m *member) timeIsOld() bool {
	last := m.applier.Time()
	return last != 0 && m.host.Now().UnixNano()-last > int64(liveness.ClockTolerance)
}
